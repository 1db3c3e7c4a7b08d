/**
 * The interface that a backend implements, and its value types.
 *
 * <p>Start with {@link dev.mortise.lock.spi.LockBackend}, whose Javadoc is the contract. Applications need only
 * {@link dev.mortise.lock.spi.Guarantees} and {@link dev.mortise.lock.spi.Holder} from this package.
 */
@NullMarked
package dev.mortise.lock.spi;

import org.jspecify.annotations.NullMarked;
