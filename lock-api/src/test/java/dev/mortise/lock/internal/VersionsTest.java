package dev.mortise.lock.internal;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class VersionsTest {
    @Test
    void versionsAreComparedByNumber() {
        assertThat(List.of("0", "5.9.14", "6.0", "6.1.0-rc1")).allMatch(each -> Versions.isBefore(each, 6, 2));
        assertThat(List.of("6.2", "6.2.0", "6.10.1", "7.0.15", "10.0.0"))
                .noneMatch(each -> Versions.isBefore(each, 6, 2));
    }

    @Test
    void anUnknownFormIsNotTooOld() {
        assertThat(List.of("", "unstable", "6.x", "99999999999.0")).noneMatch(each -> Versions.isBefore(each, 6, 2));
    }

    @Test
    void onlyAJarThatStatesItsVersionHasOne() {
        assertThat(Versions.read(getClass(), "META-INF/maven/org.assertj/assertj-core/pom.properties"))
                .isPresent();
        assertThat(Versions.read(getClass(), "missing/pom.properties")).isEmpty();
    }
}
