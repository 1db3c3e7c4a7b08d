package dev.mortise.lock.spring.internal.method;

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.Instruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/**
 * Kotlin passes a value class as its bare value, but boxes it in a collection, or if it is nullable around a number. The text
 * of the box would give the same item a second lock.
 */
final class ValueClasses {
    /** The instructions of {@code = value}, {@code = "$value"} and {@code = value.toString()}. */
    private static final Pattern RETURNS_VALUE =
            Pattern.compile(".LOAD_0 (valueOf |toString )?(DUP LDC(_W)? checkNotNullExpressionValue )?ARETURN");

    private ValueClasses() {}

    static void refuseText(Class<?> type) {
        if (KotlinDetector.isInlineClass(type) && !hasTextOfItsValue(type)) {
            String property = Arrays.stream(type.getDeclaredFields())
                    .filter(field -> !Modifier.isStatic(field.getModifiers()))
                    .map(Field::getName)
                    .filter(name -> ClassUtils.hasMethod(type, "get" + StringUtils.capitalize(name)))
                    .map(name -> "." + name + ", which changes the lock's name, or ")
                    .findFirst()
                    .orElse("");
            throw new IllegalArgumentException("key uses the text of a boxed " + type.getName() + ", which differs from"
                    + " the bare value that Kotlin passes elsewhere, so one item would have two locks; to that part, append "
                    + property + ".toString(), which keeps the name");
        }
    }

    /** Reads the code, because no sample value could show what {@code toString()} does with the others. */
    private static boolean hasTextOfItsValue(Class<?> type) {
        try (InputStream file = type.getResourceAsStream(ClassUtils.getClassFileName(type))) {
            return file != null
                    && RETURNS_VALUE
                            .matcher(ClassFile.of().parse(file.readAllBytes()).methods().stream()
                                    .filter(method -> method.methodName().equalsString("toString-impl"))
                                    .flatMap(method ->
                                            method.code().orElseThrow().elementStream())
                                    .filter(Instruction.class::isInstance)
                                    .map(step -> step instanceof InvokeInstruction call
                                            ? call.name().stringValue()
                                            : ((Instruction) step).opcode().name())
                                    .collect(Collectors.joining(" ")))
                            .matches();
        } catch (IOException e) {
            return false;
        }
    }
}
