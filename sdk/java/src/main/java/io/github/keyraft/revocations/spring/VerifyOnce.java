package io.github.keyraft.revocations.spring;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.proc.BadJOSEException;
import com.nimbusds.jose.proc.SecurityContext;
import com.nimbusds.jwt.EncryptedJWT;
import com.nimbusds.jwt.JWT;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.JWTParser;
import com.nimbusds.jwt.PlainJWT;
import com.nimbusds.jwt.SignedJWT;
import com.nimbusds.jwt.proc.DefaultJWTProcessor;
import com.nimbusds.jwt.proc.JWTProcessor;
import java.text.ParseException;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.security.oauth2.server.resource.autoconfigure.reactive.JwkSetUriReactiveJwtDecoderBuilderCustomizer;
import org.springframework.core.convert.converter.Converter;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;
import org.springframework.security.oauth2.jwt.NimbusReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.ReactiveJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierJwtDecoder;
import org.springframework.security.oauth2.jwt.SupplierReactiveJwtDecoder;
import org.springframework.util.function.SingletonSupplier;
import reactor.core.publisher.Mono;

/**
 * Makes a decoder skip Nimbus, and so the signature, for a token that has passed there before. The decoder's converter and validators
 * still see every call. So does Nimbus's verifier of claims. A decoder of a class that we do not know stays as it is.
 */
final class VerifyOnce implements JWTProcessor<SecurityContext> {
    private final VerifiedTokens verified = new VerifiedTokens();
    private final DefaultJWTProcessor<SecurityContext> nimbus;

    private VerifyOnce(DefaultJWTProcessor<SecurityContext> nimbus) {
        this.nimbus = nimbus;
    }

    static JwtDecoder teach(JwtDecoder decoder) {
        if (decoder instanceof SupplierJwtDecoder) {
            Fields.<Supplier<JwtDecoder>>replace(decoder, "delegate", supplier -> SingletonSupplier.of(() -> teach(supplier.get())));
        } else if (decoder instanceof NimbusJwtDecoder) {
            Fields.<JWTProcessor<SecurityContext>>replace(decoder, "jwtProcessor",
                    processor -> processor instanceof DefaultJWTProcessor<SecurityContext> nimbus && isPlain(nimbus)
                            ? new VerifyOnce(nimbus) : processor);
        }
        return decoder;
    }

    /** An application's subclass or key selector may refuse a token later, such as that of a tenant which it has removed. */
    private static boolean isPlain(DefaultJWTProcessor<SecurityContext> nimbus) {
        return nimbus.getJWTClaimsSetAwareJWSKeySelector() == null && Stream.of(nimbus, nimbus.getJWSKeySelector())
                .allMatch(part -> part != null && part.getClass().getName().startsWith("com.nimbusds."));
    }

    /** Reports whether Spring Boot has built this bean, and nobody has customized it. A reactive decoder hides what it checks. */
    static boolean isBootsOwn(ConfigurableListableBeanFactory beans, String name) {
        String factory = beans.containsBeanDefinition(name) ? beans.getBeanDefinition(name).getFactoryBeanName() : null;
        return factory != null && factory.startsWith("org.springframework.boot.")
                && BeanFactoryUtils.beanNamesForTypeIncludingAncestors(beans, JwkSetUriReactiveJwtDecoderBuilderCustomizer.class).length == 0;
    }

    /** A class of its own, because a servlet application may lack Reactor. */
    static final class Reactive implements Converter<JWT, Mono<JWTClaimsSet>> {
        private final VerifiedTokens verified = new VerifiedTokens();
        private final Converter<JWT, Mono<JWTClaimsSet>> nimbus;

        private Reactive(Converter<JWT, Mono<JWTClaimsSet>> nimbus) {
            this.nimbus = nimbus;
        }

        static ReactiveJwtDecoder teach(ReactiveJwtDecoder decoder) {
            if (decoder instanceof SupplierReactiveJwtDecoder) {
                Fields.<Mono<ReactiveJwtDecoder>>replace(decoder, "jwtDecoderMono",
                        supplied -> supplied.map(Reactive::teach).cacheInvalidateIf(_ -> false));
            } else if (decoder instanceof NimbusReactiveJwtDecoder) {
                Fields.<Converter<JWT, Mono<JWTClaimsSet>>>replace(decoder, "jwtProcessor",
                        processor -> processor instanceof Reactive ? processor : new Reactive(processor));
            }
            return decoder;
        }

        @Override
        public Mono<JWTClaimsSet> convert(JWT jwt) {
            return verified.recall(jwt).map(Mono::just).orElseGet(() -> nimbus.convert(jwt).map(claims -> verified.remember(jwt, claims)));
        }
    }

    @Override
    public JWTClaimsSet process(JWT jwt, SecurityContext context) throws BadJOSEException, JOSEException {
        var known = verified.recall(jwt);
        if (known.isEmpty()) {
            return verified.remember(jwt, nimbus.process(jwt, context));
        }
        if (nimbus.getJWTClaimsSetVerifier() != null) {
            nimbus.getJWTClaimsSetVerifier().verify(known.get(), context);
        }
        return known.get();
    }

    @Override
    public JWTClaimsSet process(String token, SecurityContext context) throws ParseException, BadJOSEException, JOSEException {
        return process(JWTParser.parse(token), context);
    }

    @Override
    public JWTClaimsSet process(SignedJWT jwt, SecurityContext context) throws BadJOSEException, JOSEException {
        return process((JWT) jwt, context);
    }

    @Override
    public JWTClaimsSet process(PlainJWT jwt, SecurityContext context) throws BadJOSEException, JOSEException {
        return nimbus.process(jwt, context);
    }

    @Override
    public JWTClaimsSet process(EncryptedJWT jwt, SecurityContext context) throws BadJOSEException, JOSEException {
        return nimbus.process(jwt, context);
    }
}
