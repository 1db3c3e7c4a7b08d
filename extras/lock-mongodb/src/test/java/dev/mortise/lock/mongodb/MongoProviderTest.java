package dev.mortise.lock.mongodb;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.mortise.lock.LockClient;
import dev.mortise.lock.LockStoreException;
import dev.mortise.lock.Ports;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The URIs that fail without a server. */
class MongoProviderTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
                    mongodb://u:hunter2@HOST/?tls=ture                     | true
                    mongodb://u:hunter2@HOST/?tlsCAFile=ca.pem             | unknown option tlsCAFile
                    mongodb://u:hunter2@HOST/?maxPoolSize=many             | maxpoolsize
                    mongodb://HOST/?tlsAllowInvalidCertificates=true       | unknown option
                    mongodb://HOST/?tlsinsecure=ture                       | true
                    mongodb://HOST/?tlsinsecure=true&tlsInsecure=false     | given twice
                    mongodb://HOST/?proxyPassword=hunter2                  | proxyHost
                    mongodb://u@HOST/?authmechanismproperties=a:b,hunter2  | authMechanismProperties
                    mongodb://u:hunter2@HOST/?compressors=zstd,zlib        | no library for zstd
                    mongodb://u:hunter2@HOST/?compressors=snappy           | snappy-java
                    mongodb://u:hunter2@HOST/a.b                           | database
                    mongodb://u:hunter2@HOST/a/b                           | database
                    mongodb://u:hunter2@HOST,HOST/?directConnection=true   | Direct
                    mongodb://u@HOST/?authMechanismProperties=a:b,hunter2  | authMechanismProperties
                    mongodb://u@HOST/?PASSWORD=a;hunter2=b                 | follows a password
                    mongodb://HOST/?w=1;TLSCAFILE=ca.pem                   | unknown option
                    mongodb://:hunter2@HOST                                | needs a user
                    mongodb://u:hunter2@/app                               | host
                    mongodb+srv://u:hunter2@HOST                           | port
                    """)
    void aWrongUriIsRefusedWithoutItsSecret(String uri, String cause) {
        assertThatThrownBy(() -> LockClient.connect(uri.replace("HOST", "127.0.0.1:" + Ports.free())))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(cause)
                .hasMessageNotContaining("hunter2");
    }

    @Test
    void aServerThatIsDownFailsAsTransient() {
        String uri = "mongodb://u:hunter2@127.0.0.1:" + Ports.free();
        assertThatThrownBy(() -> LockClient.connect(uri, Map.of("call-timeout", "200ms")))
                .hasMessageContainingAll("found no primary", "check the address")
                .hasMessageNotContaining("hunter2")
                .matches(e -> ((LockStoreException) e).isTransient());
    }
}
