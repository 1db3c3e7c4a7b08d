package dev.mortise.lock.internal.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Signature;
import java.security.cert.Certificate;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PemFileTest {
    @TempDir
    private Path folder;

    private String openssl(String arguments) throws Exception {
        Process process = new ProcessBuilder(("openssl " + arguments).split(" ", -1))
                .directory(folder.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
        assertThat(process.waitFor()).as(arguments).isZero();
        return output;
    }

    /** Writes the files {@code key} and {@code certificate}, and returns the latter. */
    private String generate(String algorithm) throws Exception {
        openssl("req -x509 -nodes -subj /CN=test -keyout key -out certificate -newkey " + algorithm);
        return openssl("x509 -in certificate");
    }

    private PemFile file(String text) throws IOException {
        return new PemFile(
                "identity",
                Files.writeString(folder.resolve("test.pem"), text, StandardCharsets.ISO_8859_1)
                        .toString());
    }

    @ParameterizedTest
    @CsvSource({
        "rsa:2048, SHA256withRSA",
        "ec -pkeyopt ec_paramgen_curve:P-256, SHA256withECDSA",
        "ec -pkeyopt ec_paramgen_curve:P-384, SHA256withECDSA"
    })
    void commonKeyFormatsSignForTheirCertificate(String algorithm, String signatureAlgorithm) throws Exception {
        String certificate = generate(algorithm);
        for (String key : List.of(openssl("pkey -in key"), openssl("pkey -in key -traditional"))) {
            String utf8Mark = "\u00ef\u00bb\u00bf";
            for (String text : List.of(
                    certificate + key,
                    "Bag Attributes\n" + key + "subject=test\n" + certificate + "# end\n",
                    utf8Mark + (certificate + key).replace("\n", "\r\n"))) {
                PemFile pem = file(text);
                Certificate own = pem.certificates().get(0);
                Signature signature = Signature.getInstance(signatureAlgorithm);
                signature.initSign(pem.privateKey(own));
                byte[] signed = signature.sign();
                signature.initVerify(own.getPublicKey());
                assertThat(signature.verify(signed)).isTrue();
            }
        }
    }

    @Test
    void bundlesAreReadAndOtherFormatsAreRefused() throws Exception {
        List<Certificate> bundle =
                file(generate("ed25519") + generate("ed25519")).certificates();
        assertThat(bundle).hasSize(2).doesNotHaveDuplicates();
        PemFile der = file(openssl("x509 -in certificate -outform der"));
        assertThatThrownBy(der::certificates).hasMessageContaining("without PEM certificates");
        byte[] utf16 = generate("ed25519").getBytes(StandardCharsets.UTF_16);
        assertThatThrownBy(file(new String(utf16, StandardCharsets.ISO_8859_1))::certificates)
                .hasMessageContaining("UTF-8");
    }

    @Test
    void errorsNameTheCauseWithoutTheKey() throws Exception {
        String other = generate("ec -pkeyopt ec_paramgen_curve:P-256");
        String certificate = generate("rsa:2048");
        String key = openssl("pkey -in key");
        String secret = key.lines().toList().get(2);
        Map<String, String> causes = Map.of(
                certificate,
                "without a private key",
                other + key,
                "valid EC key",
                certificate + openssl("pkey -in key -aes128 -passout pass:test"),
                "encrypted",
                certificate + openssl("pkey -in key -traditional -aes128 -passout pass:test"),
                "encrypted");
        causes.forEach((text, cause) -> assertThatThrownBy(
                        () -> file(text).privateKey(file(text).certificates().get(0)))
                .hasMessageContainingAll("option identity", "test.pem", cause)
                .hasMessageNotContaining(secret)
                .hasNoCause());
        assertThatThrownBy(() -> new PemFile("identity", certificate + key))
                .hasMessageContaining("path of a file")
                .hasMessageNotContaining(secret);
    }
}
