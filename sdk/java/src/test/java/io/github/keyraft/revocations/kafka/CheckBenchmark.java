package io.github.keyraft.revocations.kafka;

import static io.github.keyraft.revocations.kafka.BrokerValidatorTest.configure;
import static java.util.stream.Collectors.joining;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.JWK;
import com.nimbusds.jose.jwk.gen.RSAKeyGenerator;
import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.Options;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import io.github.keyraft.revocations.spring.RevocationValidator;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator;
import org.apache.kafka.common.security.oauthbearer.JwtValidatorException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.security.oauth2.core.OAuth2TokenValidatorResult;
import org.springframework.security.oauth2.jose.jws.SignatureAlgorithm;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;

/** Prints what our check adds to the verification by Kafka and by Spring, with 100,000 live revocations. */
class CheckBenchmark {
    @AutoClose final ScriptedNode node = new ScriptedNode();

    @ParameterizedTest
    @EnumSource(names = {"ES256", "RS256"})
    void printRatios(SignatureAlgorithm algorithm, @TempDir Path folder) throws Exception {
        JWK key = algorithm == SignatureAlgorithm.ES256 ? BrokerValidatorTest.generateKey()
                : new RSAKeyGenerator(2048).keyID("k1").algorithm(JWSAlgorithm.RS256).generate();
        String revocations = IntStream.range(0, 100_000)
                .mapToObj(i -> "{\"seq\":20,\"tenant\":\"default\",\"kind\":\"token\",\"target\":\"t" + i + "\"},").collect(joining());
        var snapshot = ScriptedNode.reply(200, ScriptedNode.PAGE.replace("[{", "[" + revocations + "{"));
        node.answer = exchange -> {
            if (!exchange.getRequestURI().getQuery().contains("cursor")) { // later polls wait, as at an idle node
                snapshot.handle(exchange);
            }
        };
        var tokens = new ArrayList<String>();
        while (tokens.size() < 100) {
            tokens.add(Tokens.sign(key, Tokens.claims(UUID.randomUUID().toString())));
        }
        String revoked = Tokens.sign(key, Tokens.claims("t99999"));

        var configs = BrokerValidatorTest.buildConfigs(node, key, folder);
        try (var ours = configure(new BrokerValidator(), configs); var kafka = configure(new BrokerJwtValidator(), configs)) {
            assertThrows(JwtValidatorException.class, () -> ours.check(revoked));
            print("Kafka " + algorithm, measure(tokens, ours::check), measure(tokens, kafka::validate));
        }

        var keys = List.of(key.toPublicJWK());
        var decoder = NimbusJwtDecoder.withJwkSource((selector, context) -> keys).jwsAlgorithm(algorithm).build();
        decoder.setJwtValidator(jwt -> OAuth2TokenValidatorResult.success());
        try (var follower = Follower.start(Options.of(List.of(node.url()), node.credentialFile.toString()))) {
            var ours = new RevocationValidator(follower);
            assertTrue(ours.validate(decoder.decode(revoked)).hasErrors());
            double check = measure(tokens.stream().map(decoder::decode).toList(), jwt -> assertFalse(ours.validate(jwt).hasErrors()));
            check += measure(tokens, token -> {
                ours.check(token); // at the decoder bean
                ours.check(token); // in the filter chain
            });
            print("Spring " + algorithm, check, measure(tokens, decoder::decode));
        }
    }

    /** Returns the mean CPU microseconds of one call in the last of three rounds. The others warm up the compiler. */
    static <T> double measure(List<T> inputs, Consumer<T> call) {
        var clock = ManagementFactory.getThreadMXBean();
        double mean = 0;
        for (int round = 0; round < 3; round++) {
            long start = clock.getCurrentThreadCpuTime();
            long calls = 0;
            for (; clock.getCurrentThreadCpuTime() - start < 700_000_000; calls += inputs.size()) {
                inputs.forEach(call);
            }
            mean = (clock.getCurrentThreadCpuTime() - start) / 1000.0 / calls;
        }
        return mean;
    }

    static void print(String name, double check, double verification) {
        System.out.printf("%s: check %.2f us, verification %.0f us, ratio %.4f%n", name, check, verification, check / verification);
    }
}
