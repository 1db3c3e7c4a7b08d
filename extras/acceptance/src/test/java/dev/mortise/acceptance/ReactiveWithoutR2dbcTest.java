package dev.mortise.acceptance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.Thorough;
import dev.mortise.lock.jdbc.PostgresServer;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The starter's fence for reactive methods refers to R2DBC, which a WebFlux application need not have. */
@Thorough
class ReactiveWithoutR2dbcTest {
    @Test
    void methodsAreLockedAndAFenceIsRefused(@TempDir Path folder) throws Exception {
        Path jar = new OutsideBuild(folder)
                .reactiveJar(OutsideBuild.BOOT, OutsideBuild.sources("without-r2dbc"), List.of());
        try (PostgresServer postgres = new PostgresServer()) {
            String store = "--mortise.uri=" + postgres.url() + "?user=test";
            try (RunningJar fenced = new RunningJar()) {
                assertThatThrownBy(() -> fenced.start(jar, store, "--spring.main.sources=org.example.Fenced"))
                        .hasMessageContaining("needs R2DBC on PostgreSQL");
            }
            for (boolean isAot : List.of(false, true)) {
                try (RunningJar application = new RunningJar("-Dspring.aot.enabled=" + isAot)) {
                    application.start(jar, store);

                    assertThat(application.send("/has-r2dbc").join()).isEqualTo("false");
                    assertThat(application.send("/mono").join()).isEqualTo("mono");
                    assertThat(application.send("/suspend").join()).isEqualTo("suspend");
                    assertThat(application.log()).doesNotContain("NoClassDefFoundError");
                    assertThat(application.log().contains("AOT-processed")).isEqualTo(isAot);
                }
            }
        }
    }
}
