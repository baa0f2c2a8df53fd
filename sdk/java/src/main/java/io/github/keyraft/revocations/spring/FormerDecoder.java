package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.FormerToken;
import java.io.IOException;
import java.util.Map;
import java.util.function.Supplier;
import org.springframework.core.convert.converter.Converter;
import org.springframework.security.oauth2.core.OAuth2TokenValidator;
import org.springframework.security.oauth2.jwt.BadJwtException;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtValidationException;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;
import org.springframework.security.oauth2.jwt.NimbusReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.ReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierReactiveJwtDecoder;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * Decodes the token of a former server as a decoder would if it had that server's keys: a node verifies the signature, and the
 * decoder's own validators decide on the rest. Spring has no public way to these, so a decoder of another class gets the token as it is.
 */
final class FormerDecoder {
    private FormerDecoder() {}

    static Jwt decode(Follower follower, JwtDecoder decoder, String token) {
        if (decoder instanceof SupplierJwtDecoder) {
            return decode(follower, Fields.<Supplier<JwtDecoder>>read(decoder, "delegate").get(), token);
        }
        return decoder instanceof NimbusJwtDecoder ? askAndValidate(follower, decoder, token) : decoder.decode(token);
    }

    /** A class of its own, because a servlet application may lack Reactor. */
    static final class Reactive {
        private Reactive() {}

        static Mono<Jwt> decode(Follower follower, ReactiveJwtDecoder decoder, String token) {
            if (decoder instanceof SupplierReactiveJwtDecoder) {
                return Fields.<Mono<ReactiveJwtDecoder>>read(decoder, "jwtDecoderMono")
                        .flatMap(supplied -> decode(follower, supplied, token));
            }
            if (decoder instanceof NimbusReactiveJwtDecoder) {
                return Mono.fromCallable(() -> askAndValidate(follower, decoder, token)).subscribeOn(Schedulers.boundedElastic());
            }
            return decoder.decode(token);
        }
    }

    private static Jwt askAndValidate(Follower follower, Object decoder, String token) {
        FormerToken former;
        try {
            former = follower.verifyFormer(token).orElseThrow(() -> new BadJwtException("the token is not active; get a new one"));
        } catch (IOException e) {
            throw new RevocationValidator.StaleException(e);
        }

        Converter<Map<String, Object>, Map<String, Object>> converter = Fields.read(decoder, "claimSetConverter");
        Jwt jwt = Jwt.withTokenValue(token).headers(header -> header.putAll(former.header()))
                .claims(claims -> claims.putAll(converter.convert(former.claims()))).build();
        var result = Fields.<OAuth2TokenValidator<Jwt>>read(decoder, "jwtValidator").validate(jwt);
        if (result.hasErrors()) {
            throw new JwtValidationException("the token is not valid for this service; check its issuer and audience", result.getErrors());
        }
        return jwt;
    }
}
