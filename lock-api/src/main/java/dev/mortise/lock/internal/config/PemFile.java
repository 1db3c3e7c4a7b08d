package dev.mortise.lock.internal.config;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The file named by option {@code trust} or {@code identity}. Errors name the option and the file. They have no cause,
 * because a parser's message may quote the key.
 */
final class PemFile {
    private static final Pattern CERTIFICATE =
            Pattern.compile("-BEGIN[A-Z0-9 ]+CERTIFICATE-++([^-]*+)-++END", Pattern.CASE_INSENSITIVE);

    /** It also matches a block without an end, so that no text is searched twice. */
    private static final Pattern KEY = Pattern.compile(
            "(?<!-)-++BEGIN[A-Z ]+PRIVATE KEY-++((?:[^-]++|-++(?!END))*+)(-++END[A-Z ]++-++)?",
            Pattern.CASE_INSENSITIVE);

    private final String option;
    private final String file;
    private final String text;

    PemFile(String option, String file) {
        if (file.contains("-----BEGIN")) {
            throw new IllegalArgumentException(
                    "option " + option + " contains PEM text; give the path of a file instead");
        }
        this.option = option;
        this.file = file;
        text = TextFile.read(option, file, StandardCharsets.ISO_8859_1);
    }

    /** At least one certificate, in file order. Text between the blocks is ignored. */
    List<Certificate> certificates() {
        List<Certificate> all = new ArrayList<>();
        try {
            CertificateFactory factory = CertificateFactory.getInstance("X.509");
            for (Matcher block = CERTIFICATE.matcher(text); block.find(); ) {
                all.add(factory.generateCertificate(
                        new ByteArrayInputStream(Base64.getMimeDecoder().decode(block.group(1)))));
            }
        } catch (CertificateException | IllegalArgumentException | StackOverflowError e) {
            // The JDK's parser recurses once for each level of nesting in the file.
            throw invalid("that holds no valid PEM certificates");
        }
        if (all.isEmpty()) {
            throw invalid("without PEM certificates in UTF-8");
        }
        return all;
    }

    /** The unencrypted private key for this certificate, in PKCS #8, PKCS #1 or SEC 1 form. */
    PrivateKey privateKey(Certificate certificate) {
        Matcher block = KEY.matcher(text);
        if (!block.find() || block.group(2) == null) {
            throw invalid("without a private key beside the certificate");
        }
        if (block.group().contains("ENCRYPTED")) {
            throw invalid("with an encrypted key (decrypt it with openssl pkcs8 -topk8 -nocrypt)");
        }
        String algorithm = certificate.getPublicKey().getAlgorithm();
        try {
            byte[] key = Base64.getMimeDecoder().decode(block.group(1));
            KeyFactory factory = KeyFactory.getInstance(algorithm);
            try {
                return factory.generatePrivate(new PKCS8EncodedKeySpec(key));
            } catch (InvalidKeySpecException e) {
                return factory.generatePrivate(new PKCS8EncodedKeySpec(
                        toPkcs8(key, certificate.getPublicKey().getEncoded())));
            }
        } catch (GeneralSecurityException | IllegalArgumentException e) {
            throw invalid("without a valid " + algorithm + " key for its certificate");
        }
    }

    /** Wraps a bare key as RFC 5208 specifies: version 0, the public key's algorithm identifier, the key. */
    private static byte[] toPkcs8(byte[] key, byte[] publicKey) {
        ByteBuffer in = ByteBuffer.wrap(publicKey);
        readDerLength(in);
        byte[] algorithm = new byte[readDerLength(in)];
        in.get(algorithm);
        return der(0x30, der(0x02, new byte[1]), der(0x30, algorithm), der(0x04, key));
    }

    private static int readDerLength(ByteBuffer in) {
        in.get(); // The tag.
        int first = in.get() & 0xff;
        return first < 0x80 ? first : first == 0x81 ? in.get() & 0xff : in.getShort() & 0xffff;
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0xff) {
            out.write(0x82);
            out.write(length >> 8);
        } else if (length > 0x7f) {
            out.write(0x81);
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }

    private IllegalArgumentException invalid(String what) {
        return TextFile.invalid(option, what, file);
    }
}
