package io.github.keyraft.revocations.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.nimbusds.jose.util.Base64URL;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import java.io.File;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.MapPropertySource;
import org.springframework.security.oauth2.core.OAuth2TokenValidator;
import org.springframework.security.oauth2.jwt.BadJwtException;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.oauth2.jwt.JwtAudienceValidator;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtIssuerValidator;
import org.springframework.security.oauth2.jwt.JwtTypeValidator;
import org.springframework.security.oauth2.jwt.JwtValidators;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;
import org.springframework.security.oauth2.jwt.NimbusReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.ReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierReactiveJwtDecoder;
import reactor.core.publisher.Flux;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class FormerTokensTest {
    @AutoClose final ScriptedNode node = new ScriptedNode();
    final AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
    JsonNode vectors;

    /** Decoders of the classes that Spring Boot makes. They have no key. */
    static class Decoders {
        static OAuth2TokenValidator<Jwt> validator() {
            return JwtValidators.createDefaultWithValidators(new JwtIssuerValidator(Tokens.ISSUER),
                    new JwtAudienceValidator("https://orders.example"), new JwtTypeValidator("at+jwt"));
        }

        @Bean
        JwtDecoder decoder() {
            var decoder = NimbusJwtDecoder.withJwkSource((selector, security) -> List.of()).build();
            decoder.setJwtValidator(validator());
            return new SupplierJwtDecoder(() -> decoder);
        }

        @Bean
        ReactiveJwtDecoder reactiveDecoder() {
            var decoder = NimbusReactiveJwtDecoder.withJwkSource(jwt -> Flux.empty()).build();
            decoder.setJwtValidator(validator());
            return new SupplierReactiveJwtDecoder(() -> decoder);
        }
    }

    @BeforeEach
    void start() {
        vectors = JsonMapper.shared().readTree(new File("../testdata/former-tokens.json"));
        node.answer = ScriptedNode.reply(200, vectors.get("response").toString());
        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test",
                Map.of("keyraft.nodes[0]", node.url(), "keyraft.credential-file", node.credentialFile.toString())));
        context.register(Decoders.class, KeyraftAutoConfiguration.class);
        context.refresh();
    }

    @AfterEach
    void stop() {
        context.close(); // while the node still answers
    }

    static String tokenOf(JsonNode vector) {
        return Base64URL.encode(vector.get("header").toString()) + "." + Base64URL.encode(vector.get("claims").toString()) + ".c2ln";
    }

    void expectSharedVerdicts(Function<String, Jwt> decode) {
        assertFalse(vectors.get("cases").isEmpty());
        for (JsonNode vector : vectors.get("cases")) {
            String name = vector.get("name").asString();
            node.formerAnswer = ScriptedNode.reply(200, vector.get("answer").toString());
            if ("ok".equals(vector.get("verdict").asString())) {
                assertEquals(vector.at("/answer/claims/scope").asString(), decode.apply(tokenOf(vector)).getClaimAsString("scope"), name);
            } else {
                assertThrows(BadJwtException.class, () -> decode.apply(tokenOf(vector)), name);
            }
        }
    }

    @Test
    void decoderGivesTheSharedVerdicts() {
        expectSharedVerdicts(context.getBean(JwtDecoder.class)::decode);
    }

    @Test
    void reactiveDecoderGivesTheSharedVerdicts() {
        expectSharedVerdicts(token -> context.getBean(ReactiveJwtDecoder.class).decode(token).block());
    }

    @Test
    void isStaleWhileNoNodeAnswers() {
        node.formerAnswer = ScriptedNode.reply(503, "{}");
        String token = tokenOf(vectors.at("/cases/0"));
        assertThrows(RevocationValidator.StaleException.class, () -> context.getBean(JwtDecoder.class).decode(token));
    }
}
