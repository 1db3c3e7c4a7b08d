package dev.mortise.lock.jdbc;

import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.Parameter;

/** The base of a {@code @ParameterizedClass} whose tests each get a new store of the current kind. */
abstract class EachKindSuite extends StoreSuite<TestStore> {
    @Parameter
    TestStore.Kind kind;

    @TempDir
    Path folder;

    @BeforeEach
    void openStore() {
        store = kind.open(folder);
    }
}
