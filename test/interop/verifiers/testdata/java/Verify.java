import com.auth0.jwk.UrlJwkProvider;
import com.auth0.jwt.JWT;
import com.auth0.jwt.algorithms.Algorithm;
import com.google.crypto.tink.RegistryConfiguration;
import com.google.crypto.tink.jwt.*;
import com.nimbusds.jose.JOSEObjectType;
import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.source.JWKSourceBuilder;
import com.nimbusds.jose.proc.*;
import com.nimbusds.jwt.proc.DefaultJWTProcessor;
import io.jsonwebtoken.Jwts;
import io.jsonwebtoken.security.Jwks;
import java.io.*;
import java.net.URL;
import java.security.interfaces.*;
import java.util.*;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwt.consumer.JwtConsumerBuilder;
import org.jose4j.keys.resolvers.JwksVerificationKeyResolver;

/** Reads lines of a key set's URL and a token, and prints for each library which tokens it accepts. */
public class Verify {
    interface Library {
        void verify(URL url, String token) throws Exception;
    }

    static String fetch(URL url) throws IOException {
        try (var in = url.openStream()) {
            return new String(in.readAllBytes());
        }
    }

    static void withNimbus(URL url, String token) throws Exception {
        var algs = new HashSet<>(JWSAlgorithm.Family.SIGNATURE);
        algs.add(JWSAlgorithm.parse("ML-DSA-44"));
        var processor = new DefaultJWTProcessor<SecurityContext>();
        processor.setJWSTypeVerifier(new DefaultJOSEObjectTypeVerifier<>(new JOSEObjectType("at+jwt"), JOSEObjectType.JWT));
        processor.setJWSKeySelector(new JWSVerificationKeySelector<>(algs, JWKSourceBuilder.create(url).refreshAheadCache(false).build()));
        processor.process(token, null);
    }

    static void withJose4j(URL url, String token) throws Exception {
        var keys = new JwksVerificationKeyResolver(new JsonWebKeySet(fetch(url)).getJsonWebKeys());
        new JwtConsumerBuilder().setVerificationKeyResolver(keys).setSkipDefaultAudienceValidation().build().process(token);
    }

    static void withJjwt(URL url, String token) throws Exception {
        var keys = Jwks.setParser().build().parse(fetch(url)).getKeys();
        Jwts.parser().keyLocator(header -> keys.stream().filter(key -> key.getId().equals(header.get("kid"))).findAny().get().toKey())
            .build().parseSignedClaims(token);
    }

    static void withAuth0(URL url, String token) throws Exception {
        var key = new UrlJwkProvider(url).get(JWT.decode(token).getKeyId()).getPublicKey();
        JWT.require(key instanceof ECPublicKey ec ? Algorithm.ECDSA256(ec) : Algorithm.RSA256((RSAPublicKey) key)).build().verify(token);
    }

    static void withTink(URL url, String token) throws Exception {
        JwkSetConverter.toPublicKeysetHandle(fetch(url)).getPrimitive(RegistryConfiguration.get(), JwtPublicKeyVerify.class)
            .verifyAndDecode(token, JwtValidator.newBuilder().ignoreTypeHeader().ignoreIssuer().ignoreAudiences().build());
    }

    static void report(String name, Library library, List<String> cases) {
        var marks = new StringBuilder();
        for (var line : cases) {
            var parts = line.split(" ");
            try {
                library.verify(new URL(parts[0]), parts[1]);
                marks.append(1);
            } catch (Exception e) {
                System.err.println(name + ": " + parts[0] + ": " + e);
                marks.append(0);
            }
        }
        System.out.println(name + "\t" + marks);
    }

    public static void main(String[] args) throws Exception {
        JwtSignatureConfig.register();
        var cases = new BufferedReader(new InputStreamReader(System.in)).lines().toList();
        report("Nimbus 11.0, `DefaultJWTProcessor`", Verify::withNimbus, cases);
        report("jose4j 0.9.7", Verify::withJose4j, cases);
        report("jjwt 0.13.0", Verify::withJjwt, cases);
        report("java-jwt 4.6.2 with jwks-rsa 0.24.3", Verify::withAuth0, cases);
        report("Tink 1.24.0", Verify::withTink, cases);
    }
}
