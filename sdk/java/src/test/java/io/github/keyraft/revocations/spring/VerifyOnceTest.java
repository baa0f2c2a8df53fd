package io.github.keyraft.revocations.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.Curve;
import com.nimbusds.jose.jwk.JWK;
import com.nimbusds.jose.jwk.KeyConverter;
import com.nimbusds.jose.jwk.gen.ECKeyGenerator;
import com.nimbusds.jwt.JWT;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.JWTParser;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import java.text.ParseException;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.security.oauth2.server.resource.autoconfigure.reactive.JwkSetUriReactiveJwtDecoderBuilderCustomizer;
import org.springframework.boot.security.oauth2.server.resource.autoconfigure.reactive.ReactiveOAuth2ResourceServerAutoConfiguration;
import org.springframework.boot.web.context.reactive.AnnotationConfigReactiveWebApplicationContext;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.security.oauth2.core.DelegatingOAuth2TokenValidator;
import org.springframework.security.oauth2.jose.jws.SignatureAlgorithm;
import org.springframework.security.oauth2.jwt.BadJwtException;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtTimestampValidator;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;
import org.springframework.security.oauth2.jwt.NimbusReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.ReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierReactiveJwtDecoder;
import reactor.core.publisher.Flux;

class VerifyOnceTest {
    @AutoClose final ScriptedNode node = new ScriptedNode();
    final AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
    final AtomicInteger keyRequests = new AtomicInteger();
    final AtomicInteger claimChecks = new AtomicInteger();
    final JwtTimestampValidator times = new JwtTimestampValidator();
    JWK key;
    String token;

    @BeforeEach
    void start() throws JOSEException, ParseException {
        key = new ECKeyGenerator(Curve.P_256).keyID("k1").algorithm(JWSAlgorithm.ES256).generate();
        token = Tokens.sign(key, Tokens.claims("known"));

        var decoder = NimbusJwtDecoder.withJwkSource((_, _) -> getKeys()).jwsAlgorithm(SignatureAlgorithm.ES256)
                .jwtProcessorCustomizer(nimbus -> nimbus.setJWTClaimsSetVerifier((_, _) -> claimChecks.incrementAndGet())).build();
        var reactive = NimbusReactiveJwtDecoder.withJwkSource(_ -> Flux.fromIterable(getKeys()))
                .jwsAlgorithm(SignatureAlgorithm.ES256).build();
        decoder.setJwtValidator(new DelegatingOAuth2TokenValidator<>(times));
        reactive.setJwtValidator(new DelegatingOAuth2TokenValidator<>(times));
        context.registerBean(JwtDecoder.class, () -> new SupplierJwtDecoder(() -> decoder));
        context.registerBean(ReactiveJwtDecoder.class, () -> VerifyOnce.Reactive.teach(new SupplierReactiveJwtDecoder(() -> reactive)));
        context.registerBean("own", ReactiveJwtDecoder.class, this::buildOwnReactiveDecoder, own -> own.setFallback(true));

        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test",
                Map.of("keyraft.nodes[0]", node.url(), "keyraft.credential-file", node.credentialFile.toString())));
        context.register(KeyraftAutoConfiguration.class);
        context.refresh();
    }

    ReactiveJwtDecoder buildOwnReactiveDecoder() {
        var own = NimbusReactiveJwtDecoder.withJwkSource(_ -> Flux.fromIterable(getKeys())).jwsAlgorithm(SignatureAlgorithm.ES256)
                .jwtProcessorCustomizer(nimbus -> nimbus.setJWTClaimsSetVerifier((_, _) -> claimChecks.incrementAndGet())).build();
        own.setJwtValidator(times);
        return own;
    }

    @AfterEach
    void stop() {
        context.close(); // while the node still answers
    }

    List<JWK> getKeys() {
        keyRequests.incrementAndGet();
        return List.of(key.toPublicJWK());
    }

    /** Returns a decoder that has seen the token once. */
    Function<String, Jwt> prepare(boolean isReactive) {
        Function<String, Jwt> decode = isReactive
                ? text -> context.getBean(ReactiveJwtDecoder.class).decode(text).block() : context.getBean(JwtDecoder.class)::decode;
        decode.apply(token);
        return decode;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void verifiesAKnownTokenOnlyOnce(boolean isReactive) {
        var decode = prepare(isReactive);
        decode.apply(token).<List<String>>getClaim("derived_from").clear();
        assertEquals(List.of("session:known"), decode.apply(token).getClaim("derived_from"));
        assertEquals(1, keyRequests.get());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void refusesAKnownTokenThatIsRevoked(boolean isReactive) {
        var decode = prepare(isReactive);
        node.serveUntilConfirmed(ScriptedNode.PAGE.replace("gone", "known"));
        assertThrows(BadJwtException.class, () -> decode.apply(token));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void refusesAKnownTokenThatLosesItsKey(boolean isReactive) {
        var decode = prepare(isReactive);
        node.serveUntilConfirmed(ScriptedNode.PAGE.replace("k1", "k2"));
        assertThrows(BadJwtException.class, () -> decode.apply(token));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void asksTheValidatorsAboutAKnownToken(boolean isReactive) {
        var decode = prepare(isReactive);
        times.setClock(Clock.fixed(Instant.ofEpochSecond(4_000_001_000L), ZoneOffset.UTC));
        assertThrows(BadJwtException.class, () -> decode.apply(token));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void refusesAKnownTokenWithAnotherSignature(boolean isReactive) throws JOSEException, ParseException {
        var decode = prepare(isReactive);
        String other = Tokens.sign(key, Tokens.claims("other"));
        String forged = token.substring(0, token.lastIndexOf('.')) + other.substring(other.lastIndexOf('.'));
        assertThrows(BadJwtException.class, () -> decode.apply(forged));
        assertThrows(BadJwtException.class, () -> decode.apply(forged));
    }

    @Test
    void asksNimbusAboutTheClaimsOfAKnownToken() {
        prepare(false).apply(token);
        assertEquals(2, claimChecks.get());
    }

    @Test
    void asksTheApplicationsOwnKeySelectorAtEachCall() {
        var own = VerifyOnce.teach(NimbusJwtDecoder.withJwkSource((_, _) -> List.of())
                .jwtProcessorCustomizer(nimbus -> nimbus.setJWSKeySelector((_, _) -> KeyConverter.toJavaKeys(getKeys()))).build());
        ((NimbusJwtDecoder) own).setJwtValidator(times);
        own.decode(token);
        own.decode(token);
        assertEquals(2, keyRequests.get());
    }

    @Test
    void leavesTheApplicationsOwnReactiveDecoderAllItsChecks() {
        var own = context.getBean("own", ReactiveJwtDecoder.class);
        own.decode(token).block();
        own.decode(token).block();
        assertEquals(2, claimChecks.get());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void knowsTheReactiveDecoderOfSpringBoot(boolean isCustomized) {
        try (var boot = new AnnotationConfigReactiveWebApplicationContext()) {
            boot.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test",
                    Map.of("spring.security.oauth2.resourceserver.jwt.issuer-uri", node.url())));
            boot.register(ReactiveOAuth2ResourceServerAutoConfiguration.class);
            if (isCustomized) {
                boot.registerBean(JwkSetUriReactiveJwtDecoderBuilderCustomizer.class, () -> _ -> {});
            }
            boot.refresh();
            String name = boot.getBeanNamesForType(ReactiveJwtDecoder.class)[0];
            assertEquals(!isCustomized, VerifyOnce.isBootsOwn(boot.getBeanFactory(), name));
        }
    }

    @Test
    void floodPushesOutOnlyTokensThatAreNotInUse() throws ParseException {
        var verified = new VerifiedTokens();
        JWTClaimsSet claims = JWTParser.parse(token).getJWTClaimsSet();
        JWT idle = JWTParser.parse(token + "idle");
        JWT busy = JWTParser.parse(token + "busy");
        verified.remember(idle, claims);
        verified.remember(busy, claims);

        for (int i = 0; i < 2 * VerifiedTokens.GENERATION; i++) {
            verified.remember(JWTParser.parse(token + i), claims);
            if (i % 10_000 == 0) {
                assertTrue(verified.recall(busy).isPresent());
            }
        }
        assertFalse(verified.recall(idle).isPresent());
    }
}
