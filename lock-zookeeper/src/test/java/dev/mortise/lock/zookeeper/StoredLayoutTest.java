package dev.mortise.lock.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.zookeeper.common.PathUtils;
import org.junit.jupiter.api.Test;

class StoredLayoutTest {
    private static final StoredLayout PATHS = new StoredLayout("/app");

    /** Every name maps to its own direct child of the root. */
    @Test
    void everyNameHasItsOwnContainer() {
        Map<String, String> places = new HashMap<>();
        for (String name : List.of(
                "x",
                "X",
                "x/0",
                "x%2F0",
                "x/",
                "/",
                "//",
                ".",
                "..",
                "../x",
                "%2E",
                "%2E.",
                "x.",
                "x ",
                " ",
                "a:0000000001",
                "lock-0000000000",
                "_c_1",
                "zookeeper",
                "\u0000",
                "\uD83D\uDD12",
                "é",
                "e\u0301",
                "%",
                "%25")) {
            String path = PATHS.container(name);
            PathUtils.validatePath(path);
            assertThat(path).startsWith("/app/mortise/");
            assertThat(path.substring("/app/mortise/".length())).isNotEmpty().doesNotContain("/");
            assertThat(places.put(path, name)).isNull();
        }
        PathUtils.validatePath(PATHS.container("\u00ff".repeat(256)));
    }

    @Test
    void ownersAreReadBack() {
        for (String owner : List.of("me~1", "a/b", "%2F", ".", "a:1:2", "%25/")) {
            String node = StoredLayout.node(owner) + "0000000042";
            assertThat(StoredLayout.number(node)).isEqualTo(42);
            assertThat(StoredLayout.owner(node)).isEqualTo(owner);
        }
    }

    /** Nodes with an overflowed sequence number, and foreign nodes, are not claims. */
    @Test
    void nodesThatAreNotClaimsAreIgnored() {
        List<String> queue =
                List.of("x:0000000007", "y:0000000003", "z", "z:12", "w:-2147483648", "v:0000000005", ":0000000001");
        assertThat(StoredLayout.first(queue)).isEqualTo("y:0000000003");
        assertThat(StoredLayout.before(7, queue)).containsExactly("y:0000000003", "v:0000000005");
        assertThat(StoredLayout.before(3, queue)).isEmpty();
        assertThat(StoredLayout.number("w:-2147483648")).isEqualTo(-1);
        assertThat(StoredLayout.first(List.of("z"))).isNull();
    }

    /** A client that encodes a name differently does not exclude released clients. */
    @Test
    void namesAreStoredAsInTheRelease() {
        assertThat(new StoredLayout("/p").container(".A /{b}%:\t\u00fc"))
                .isEqualTo("/p/mortise/%2EA%20%2F{b}%25:%09%C3%BC");
    }
}
