package dev.mortise.lock.spring.internal.startup;

import dev.mortise.lock.spring.internal.method.LockedMethod;
import java.util.Collection;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.cache.interceptor.CacheOperation;
import org.springframework.cache.interceptor.CacheOperationSource;
import org.springframework.cache.interceptor.CachePutOperation;
import org.springframework.cache.interceptor.CacheableOperation;
import org.springframework.expression.EvaluationException;
import org.springframework.expression.ExpressionException;
import org.springframework.expression.spel.ExpressionState;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.OpAnd;
import org.springframework.expression.spel.ast.OpOr;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.expression.spel.support.StandardEvaluationContext;

/** Finds a cache that would store the empty result of a duplicate, which the fence detects only inside the cache's advice. */
final class CachedDuplicates {
    static final String PROBLEM =
            "its cache would store the empty result of a duplicate, so that a reader finds nothing;"
                    + " add unless = \"#result == null\" to its @CachePut or @Cacheable, and remove any sync = true";

    private CachedDuplicates() {}

    static boolean arePossible(LockedMethod method, BeanFactory beans) {
        if (!method.recordsInFence() || method.method().getReturnType() == void.class) {
            return false;
        }
        return beans.getBeanProvider(CacheOperationSource.class).stream().anyMatch(source -> {
            Collection<CacheOperation> operations = source.getCacheOperations(method.method(), method.target());
            return operations != null && operations.stream().anyMatch(CachedDuplicates::storesEmptyResult);
        });
    }

    private static boolean storesEmptyResult(CacheOperation operation) {
        return switch (operation) {
            case CachePutOperation put -> !gives(true, put.getUnless()) && !gives(false, put.getCondition());
            case CacheableOperation cacheable -> !gives(true, cacheable.getUnless());
            default -> false;
        };
    }

    /** Whether an empty result alone gives the condition this value. Spring unwraps an {@code Optional} or a {@code Mono}. */
    private static boolean gives(boolean value, @Nullable String condition) {
        try {
            return condition != null
                    && !condition.isBlank()
                    && gives(
                            value,
                            new SpelExpressionParser().parseRaw(condition).getAST());
        } catch (ExpressionException e) {
            return false;
        }
    }

    private static boolean gives(boolean value, SpelNode condition) {
        if (value ? condition instanceof OpOr : condition instanceof OpAnd) {
            return gives(value, condition.getChild(0)) || gives(value, condition.getChild(1));
        }
        StandardEvaluationContext onlyResult = new StandardEvaluationContext() {
            @Override
            public @Nullable Object lookupVariable(String name) {
                if (!name.equals("result")) {
                    throw new EvaluationException("depends on an argument");
                }
                return null;
            }
        };
        try {
            return Boolean.valueOf(value).equals(condition.getValue(new ExpressionState(onlyResult)));
        } catch (ExpressionException e) {
            return false;
        }
    }
}
