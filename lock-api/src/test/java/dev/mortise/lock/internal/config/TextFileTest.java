package dev.mortise.lock.internal.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TextFileTest {
    @TempDir
    private Path folder;

    private String secret(String content, String encoding) throws IOException {
        return TextFile.readSecret(
                "password-file",
                Files.writeString(folder.resolve("file"), content, Charset.forName(encoding))
                        .toString());
    }

    @Test
    void passwordIsTheSameHoweverItWasSaved() throws IOException {
        for (String mark : List.of("", "\ufeff")) {
            for (String end : List.of("", "\n", "\r\n", "\r\n\r\n")) {
                assertThat(secret(mark + " pä ß " + end, "UTF-8")).isEqualTo(" pä ß ");
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-16", "UTF-16LE", "UTF-16BE"})
    void utf16IsRefused(String encoding) {
        assertThatThrownBy(() -> secret("hunter", encoding)).hasMessageContaining("save it as UTF-8");
        assertThatThrownBy(() -> secret("hunter\r\n", encoding)).hasMessageContaining("save it as UTF-8");
    }

    @Test
    void unusableFilesAreNamedWithoutTheirContent() {
        Map.of("\r\n", "empty", "hunter\nhunter", "several lines", "hunterä", "save it as UTF-8")
                .forEach((content, cause) -> assertThatThrownBy(() -> secret(content, "windows-1252"))
                        .hasMessageContainingAll("password-file", cause)
                        .hasMessageNotContaining("hunter")
                        .hasNoCause());
    }
}
