package dev.mortise.lock.tck;

import static org.assertj.core.api.Assertions.assertThat;

import dev.mortise.lock.tck.internal.model.Rule;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SpecTest {
    private static final Path SPEC = Path.of("..", "docs", "tck", "spec.md");

    private static final Map<Character, String> CHAPTERS = Map.ofEntries(
            Map.entry('0', "Declaration and connection"),
            Map.entry('1', "Exclusion"),
            Map.entry('2', "Ownership"),
            Map.entry('3', "Leases"),
            Map.entry('4', "Waiting"),
            Map.entry('5', "Tokens"),
            Map.entry('6', "Faults of the store"),
            Map.entry('7', "Unknown outcomes and hand-over"),
            Map.entry('8', "Routine operation"),
            Map.entry('9', "Optional features"),
            Map.entry('C', "The client"));

    /** The page's introduction states these once. */
    private static final List<Rule.Scope> DEFAULT_SCOPES =
            List.of(Rule.Scope.ALWAYS, Rule.Scope.ROUTINE, Rule.Scope.CLIENT);

    /** spec.md matches the tested rules word for word. */
    @Test
    void specMatchesTestedRules() throws IOException {
        String expected = rules();
        String spec = Files.readString(SPEC, StandardCharsets.UTF_8);
        assertThat(spec).startsWith("# The rules");
        int from = spec.indexOf("## 0 ") < 0 ? spec.length() : spec.indexOf("## 0 ");
        if (!spec.substring(from).equals(expected)) {
            Path proposal = Path.of("target", "spec.md");
            Files.writeString(proposal, spec.substring(0, from) + expected, StandardCharsets.UTF_8);
            throw new AssertionError(
                    "docs/tck/spec.md differs from Rule.java from its first chapter on. If the change of the"
                            + " rules is meant: cp lock-tck/target/spec.md docs/tck/spec.md");
        }
    }

    /** The guide's code is that of examples/backend, which GuidesTest checks. */
    @Test
    void theReferencesSampleCompiles(@TempDir Path folder) throws IOException {
        String reference = Files.readString(Path.of("../docs/tck/README.md"));
        Map<String, String> classes = new TreeMap<>();
        Matcher block = Pattern.compile("```java\\n(.*?\\bclass (\\w+).*?)```", Pattern.DOTALL)
                .matcher(reference);
        while (block.find()) {
            classes.put(block.group(2), block.group(1));
        }
        assertThat(classes).containsOnlyKeys("MyStore");
        List<String> arguments = new ArrayList<>(
                List.of("-d", folder.toString(), "-proc:none", "-cp", System.getProperty("java.class.path")));
        for (Map.Entry<String, String> each : classes.entrySet()) {
            Path file = folder.resolve(each.getKey() + ".java");
            arguments.add(Files.writeString(file, each.getValue(), StandardCharsets.UTF_8)
                    .toString());
        }
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        int result = ToolProvider.getSystemJavaCompiler().run(null, output, output, arguments.toArray(new String[0]));
        assertThat(result).as(output.toString(StandardCharsets.UTF_8)).isZero();
    }

    /** Each backend rule has exactly one test method, whose name starts with the rule's number. */
    @Test
    void everyRuleIsATest() {
        for (Rule rule : Rule.values()) {
            if (rule.scope != Rule.Scope.CLIENT) {
                assertThat(tests(rule)).as(rule.toString()).hasSize(1);
            }
        }
    }

    private static List<String> tests(Rule rule) {
        String start = "rule_" + rule.number().replace('.', '_') + "_";
        return Stream.of(LockTck.class.getDeclaredMethods())
                .map(Method::getName)
                .filter(name -> name.startsWith(start))
                .toList();
    }

    private static String rules() {
        StringBuilder text = new StringBuilder();
        char chapter = ' ';
        for (Rule rule : Rule.values()) {
            char first = rule.number().charAt(0);
            if (first != chapter) {
                chapter = first;
                text.append(String.format(
                        Locale.ROOT, "%s## %s %s%n%n", text.length() == 0 ? "" : "\n", first, CHAPTERS.get(first)));
            }
            text.append(String.format(Locale.ROOT, "- **%s** %s%n", rule.number(), rule.must));
            text.append(String.format(Locale.ROOT, "  *%s*%n", rule.intent));
            if (!DEFAULT_SCOPES.contains(rule.scope)) {
                String scope = "Holds: " + rule.scope.text;
                text.append(String.format(Locale.ROOT, "  %s.%n", scope.replace("Holds: always; tested", "Tested")));
            }
        }
        return text.toString();
    }
}
