package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Follower;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Locale;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.security.authentication.AuthenticationManagerResolver;
import org.springframework.security.authentication.ReactiveAuthenticationManagerResolver;
import org.springframework.security.core.Authentication;
import org.springframework.security.core.context.SecurityContextHolderStrategy;
import org.springframework.security.core.context.TransientSecurityContext;
import org.springframework.security.oauth2.jwt.BadJwtException;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.ReactiveJwtDecoder;
import org.springframework.security.oauth2.server.resource.InvalidBearerTokenException;
import org.springframework.security.oauth2.server.resource.authentication.BearerTokenAuthenticationToken;
import org.springframework.security.oauth2.server.resource.authentication.DPoPAuthenticationToken;
import org.springframework.security.oauth2.server.resource.web.authentication.BearerTokenAuthenticationFilter;
import org.springframework.security.oauth2.server.resource.web.server.authentication.ServerBearerTokenAuthenticationConverter;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.security.web.authentication.AuthenticationFilter;
import org.springframework.security.web.server.SecurityWebFilterChain;
import org.springframework.security.web.server.authentication.AuthenticationWebFilter;
import org.springframework.util.function.SingletonSupplier;

/**
 * Adds the check to every decoder bean, and around the authentication managers of every filter chain. Each token of a chain
 * passes there, wherever it was sent and whatever decodes or converts it. The check follows the verification, so that forged
 * tokens cannot find out who is revoked.
 */
final class Guard implements BeanPostProcessor, SmartInitializingSingleton {
    private final ConfigurableListableBeanFactory beans;
    private final Supplier<RevocationValidator> validator;
    private final boolean allowsSockets;
    private volatile boolean seesTokens;

    /** The last step in accepting a request's token. tie is null if the request has passed none of our filters. */
    interface Admission {
        void admit(Tie tie, String method, String upgrade);
    }

    /** allowsSockets means that receipts know for how long a WebSocket may last. */
    Guard(ConfigurableListableBeanFactory beans, boolean allowsSockets) {
        this.beans = beans;
        this.allowsSockets = allowsSockets;
        validator = SingletonSupplier.of(() -> beans.getBean(KeyraftAutoConfiguration.VALIDATOR, RevocationValidator.class));
    }

    @Override
    public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof JwtDecoder decoder) {
            seesTokens = true;
            VerifyOnce.teach(decoder);
            return (JwtDecoder) token -> {
                Follower follower = validator.get().follower();
                return checkDecoded(follower.mayBeFormer(token) ? FormerDecoder.decode(follower, decoder, token) : decoder.decode(token));
            };
        }
        if (bean instanceof ReactiveJwtDecoder decoder) {
            seesTokens = true;
            return new Reactive().wrap(VerifyOnce.isBootsOwn(beans, name) ? VerifyOnce.Reactive.teach(decoder) : decoder);
        }
        if (bean instanceof SecurityFilterChain chain) {
            chain.getFilters().forEach(this::guardServletFilter);
        } else if (bean instanceof SecurityWebFilterChain chain) {
            new Reactive().guard(chain);
        }
        return bean;
    }

    /** A service that verifies all its tokens out of our sight would confirm revocations that it ignores. */
    @Override
    public void afterSingletonsInstantiated() {
        // These beans may be lazy.
        List.of(RevocationValidator.class, JwtDecoder.class, ReactiveJwtDecoder.class, SecurityFilterChain.class, SecurityWebFilterChain.class)
                .forEach(beans::getBeansOfType);
        if (!seesTokens && beans.getDependentBeans(KeyraftAutoConfiguration.VALIDATOR).length == 0) {
            throw new IllegalStateException("keyraft: nothing checks revocations; add the bean RevocationValidator to your JwtDecoder");
        }
    }

    private void guardServletFilter(Object filter) {
        seesTokens |= filter instanceof BearerTokenAuthenticationFilter;
        if (filter instanceof BearerTokenAuthenticationFilter || filter instanceof AuthenticationFilter) { // the second serves DPoP
            Guard.<AuthenticationManagerResolver<Object>>replaceResolver(filter, resolver -> request -> attempt -> {
                var possession = new Possession(attempt, ServletStreams.findCertificate(request));
                return possession.applyTo(() -> {
                    Authentication result = resolver.resolve(request).authenticate(attempt);
                    ServletStreams.tie(request, checkAttempt(attempt));
                    return result;
                });
            });
            keepOutOfSessions(filter);
        }
    }

    /** A session would outlive its token. Spring stores no JWT's authentication there, but a converter may return another kind. */
    private static void keepOutOfSessions(Object filter) {
        if (filter instanceof AuthenticationFilter other && !other.getAuthenticationConverter().getClass().getName().contains("DPoP")) {
            return; // another kind of login
        }
        var fields = new DirectFieldAccessor(filter);
        Object strategy = fields.getPropertyValue("securityContextHolderStrategy");
        InvocationHandler handler = (proxy, method, arguments) -> method.getName().equals("createEmptyContext")
                ? new TransientSecurityContext() : AopUtils.invokeJoinpointUsingReflection(strategy, method, arguments);
        fields.setPropertyValue("securityContextHolderStrategy",
                Proxy.newProxyInstance(Guard.class.getClassLoader(), new Class<?>[] {SecurityContextHolderStrategy.class}, handler));
    }

    /** A class of its own, because a servlet application may lack Reactor. */
    private final class Reactive {
        ReactiveJwtDecoder wrap(ReactiveJwtDecoder decoder) {
            return token -> {
                Follower follower = validator.get().follower();
                var decoded = follower.mayBeFormer(token) ? FormerDecoder.Reactive.decode(follower, decoder, token) : decoder.decode(token);
                return decoded.map(Guard.this::checkDecoded);
            };
        }

        void guard(SecurityWebFilterChain chain) {
            for (var filter : chain.getWebFilters().ofType(AuthenticationWebFilter.class).toIterable()) {
                // Spring uses this filter for all its logins, and only the converter tells them apart.
                Object converter = new DirectFieldAccessor(filter).getPropertyValue("authenticationConverter");
                seesTokens |= converter instanceof ServerBearerTokenAuthenticationConverter
                        || !converter.getClass().getName().startsWith("org.springframework.");
                Guard.<ReactiveAuthenticationManagerResolver<Object>>replaceResolver(filter, resolver -> exchange -> resolver.resolve(exchange)
                        .map(manager -> attempt -> manager.authenticate(attempt)
                                .doOnNext(result -> ReactiveStreams.tie(exchange, checkAttempt(attempt)))));
            }
        }
    }

    private static <R> void replaceResolver(Object filter, UnaryOperator<R> wrap) {
        Fields.replace(filter, "authenticationManagerResolver", wrap);
    }

    private Admission checkAttempt(Authentication attempt) {
        String token = attempt instanceof BearerTokenAuthenticationToken bearer ? bearer.getToken()
                : attempt instanceof DPoPAuthenticationToken bound ? bound.getAccessToken() : "";
        if (!token.contains(".")) { // another kind of login, or an opaque token, which only its issuer can have vouched for
            return (tie, method, upgrade) -> {};
        }
        try {
            validator.get().check(token);
        } catch (BadJwtException e) {
            throw new InvalidBearerTokenException(e.getMessage(), e);
        }
        return (tie, method, upgrade) -> {
            boolean isSocket = "CONNECT".equals(method) || upgrade.toLowerCase(Locale.ROOT).contains("websocket");
            if (isSocket && !allowsSockets) { // its messages pass none of our filters
                throw new InvalidBearerTokenException("this service takes no WebSockets until its operator sets keyraft.linger");
            }
            if (tie == null) { // its bodies would outlive a revocation
                throw new InvalidBearerTokenException("this request has bypassed keyraftStreamFilter; tell the operator of this service");
            }
            tie.setCheck(validator.get().recheckOf(token));
        };
    }

    private Jwt checkDecoded(Jwt jwt) {
        validator.get().check(jwt.getTokenValue());
        return jwt;
    }
}
