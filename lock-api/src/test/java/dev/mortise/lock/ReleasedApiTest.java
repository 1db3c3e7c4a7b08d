package dev.mortise.lock;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class ReleasedApiTest {
    private static final String RELEASED = """
            a.Client: final class
              void close()
            a.Kit: abstract class
              protected Kit()
            a.Spi: interface
              long token()
            """;

    private static List<String> breaks(String text, String replacement) {
        assertThat(RELEASED).contains(text);
        return ReleasedApi.breaks(
                RELEASED.lines().toList(),
                RELEASED.replace(text, replacement).lines().toList());
    }

    @Test
    void additionsAreCompatible() {
        assertThat(breaks("close()", "close()\n  void open()")).isEmpty();
        assertThat(breaks("token()", "token()\n  default void list()\n  static Spi of()"))
                .isEmpty();
        assertThat(breaks("token()", "token()\na.Other: interface\n  void run()"))
                .isEmpty();
    }

    @Test
    void removalsAndChangesAreBreaks() {
        assertThat(breaks("  void close()\n", "")).containsExactly("removed or changed: a.Client: void close()");
        assertThat(breaks("close()", "close() throws Exception"))
                .containsExactly("removed or changed: a.Client: void close()");
        assertThat(breaks("abstract class", "final class"))
                .containsExactly("removed or changed: a.Kit: abstract class");
    }

    @Test
    void newAbstractMethodsBreakImplementers() {
        assertThat(breaks("token()", "token()\n  void list()"))
                .containsExactly("new abstract method: a.Spi: void list()");
        assertThat(breaks("Kit()", "Kit()\n  protected abstract void more()"))
                .containsExactly("new abstract method: a.Kit: protected abstract void more()");
    }
}
