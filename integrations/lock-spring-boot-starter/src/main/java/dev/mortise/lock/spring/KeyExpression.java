package dev.mortise.lock.spring;

import dev.mortise.lock.internal.LockKeys;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.context.expression.MethodBasedEvaluationContext;
import org.springframework.core.DefaultParameterNameDiscoverer;
import org.springframework.core.ParameterNameDiscoverer;
import org.springframework.expression.ExpressionException;
import org.springframework.expression.spel.SpelNode;
import org.springframework.expression.spel.ast.VariableReference;
import org.springframework.expression.spel.standard.SpelExpression;
import org.springframework.expression.spel.standard.SpelExpressionParser;
import org.springframework.util.ObjectUtils;

/** The {@link Locked#key()} of one method. Only the annotation's own text is parsed; arguments are data. */
final class KeyExpression {
    private static final ParameterNameDiscoverer PARAMETER_NAMES = new DefaultParameterNameDiscoverer();

    private final Method method;
    private final SpelExpression expression;

    KeyExpression(Method method, String text) {
        this.method = method;
        try {
            expression = new SpelExpressionParser().parseRaw(text);
        } catch (ExpressionException e) {
            throw new IllegalArgumentException(
                    "key is not a Spring expression such as #order.id: " + e.getMessage(), e);
        }
        List<String> used = variables(expression.getAST()).toList();
        List<String> parameters = parameters(method);
        for (String variable : used) {
            if (!parameters.contains(variable) && !variable.equals("#this")) {
                throw new IllegalArgumentException("key uses " + variable + ", but the parameters are " + parameters
                        + "; their names need the compiler option -parameters");
            }
        }
        if (used.isEmpty()) {
            throw new IllegalArgumentException(
                    "key uses no argument; write #NAME for one, or put constant text in name");
        }
    }

    private static Stream<String> variables(SpelNode node) {
        Stream<String> found = node instanceof VariableReference ? Stream.of(node.toStringAST()) : Stream.empty();
        for (int i = 0; i < node.getChildCount(); i++) {
            found = Stream.concat(found, variables(node.getChild(i)));
        }
        return found;
    }

    private static List<String> parameters(Method method) {
        String[] names = PARAMETER_NAMES.getParameterNames(method);
        List<String> parameters = new ArrayList<>();
        for (int i = 0; i < method.getParameterCount(); i++) {
            if (names != null) {
                parameters.add("#" + names[i]);
            }
            parameters.addAll(List.of("#p" + i, "#a" + i));
        }
        return parameters;
    }

    List<String> keys(@Nullable Object[] arguments) {
        Object value;
        try {
            value = expression.getValue(
                    new MethodBasedEvaluationContext(List.of(), method, arguments, PARAMETER_NAMES));
        } catch (ExpressionException e) {
            throw new IllegalArgumentException(
                    "key " + expression.getExpressionString() + " cannot be evaluated: " + e.getMessage(), e);
        }
        if (value instanceof Collection<?> several) {
            return several.stream().map(LockKeys::text).toList();
        }
        if (value != null && value.getClass().isArray()) {
            return Arrays.stream(ObjectUtils.toObjectArray(value))
                    .map(LockKeys::text)
                    .toList();
        }
        return List.of(LockKeys.text(value));
    }
}
