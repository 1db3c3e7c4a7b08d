package dev.mortise.lock.spi;

import java.util.List;
import java.util.Map;

/** Providers that fail to load, each in a different way. */
public final class BrokenProviders {
    private BrokenProviders() {}

    /** The working parts that the broken providers share. */
    public abstract static class Base implements BackendProvider {
        protected Base() {}

        @Override
        public Map<String, Guarantees> schemes() {
            return Map.of("broken", TestProviders.guarantees(Consistency.CONSENSUS));
        }

        @Override
        public List<Option<?>> options() {
            return List.of();
        }

        @Override
        public LockBackend open(StoreUri uri, BackendContext context) {
            throw new IllegalStateException("not for use");
        }
    }

    /** Its constructor throws. */
    public static final class Constructor extends Base {
        public Constructor() {
            throw new IllegalStateException("no constructor today");
        }
    }

    /** Its class cannot be initialized. */
    public static final class StaticInit extends Base {
        static final int NUMBER = Integer.parseInt("no number today");

        public StaticInit() {}
    }

    /** It has no constructor without parameters. */
    public static final class Parameter extends Base {
        public Parameter(String parameter) {
            super();
        }
    }

    /** It does not implement the provider interface. */
    public static final class Stranger {
        public Stranger() {}
    }

    /** A superclass that a test hides from the class loader. */
    public static class Parent extends Base {
        public Parent() {}
    }

    /** It fails to load when {@link Parent} is hidden. */
    public static final class Orphan extends Parent {
        public Orphan() {}
    }

    /** A driver that a test hides from the class loader. */
    public static final class Driver {
        private Driver() {}

        static List<Option<?>> options() {
            return List.of();
        }
    }

    /** It needs {@link Driver} to list its options. */
    public static final class NeedsDriver extends Base {
        public NeedsDriver() {}

        @Override
        public List<Option<?>> options() {
            return Driver.options();
        }
    }

    /** Its {@code schemes} method throws. */
    public static final class Schemes extends Base {
        public Schemes() {}

        @Override
        public Map<String, Guarantees> schemes() {
            throw new IllegalStateException("no schemes today");
        }
    }

    /** It behaves as if it were compiled against an older interface. */
    public static final class Outdated extends Base {
        public Outdated() {}

        @Override
        public Map<String, Guarantees> schemes() {
            throw new AbstractMethodError("schemes");
        }
    }
}
