package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.Options;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtTypeValidator;
import org.springframework.util.ClassUtils;
import org.springframework.web.server.WebFilter;

/** Makes Spring Security refuse revoked tokens. The properties below {@code keyraft} are the {@link Options}. */
@AutoConfiguration
@ConditionalOnClass(JwtDecoder.class)
@ConditionalOnProperty(name = "keyraft.enabled", matchIfMissing = true)
public class KeyraftAutoConfiguration {
    static final String VALIDATOR = "keyraftRevocationValidator";

    /** With one of these, a token may open a connection whose messages we never see. */
    private static final List<String> SOCKET_CLASSES = List.of(
            "org.springframework.web.socket.WebSocketHandler", "io.rsocket.RSocket");

    /** Spring binds only a record with one constructor, and {@link Options} has two. */
    record Settings(List<String> nodes, String credentialFile, String instance, Duration bound, Duration linger, boolean sandbox) {
        Options withLinger(Duration longest) {
            return new Options(nodes, credentialFile, instance, bound, longest, sandbox);
        }
    }

    @Bean
    @ConditionalOnMissingBean
    Follower keyraftFollower(Environment environment, ConfigurableListableBeanFactory beans) {
        var set = Binder.get(environment).bindOrCreate("keyraft", Settings.class);
        if (setsLinger(environment) || !hasSockets(beans)) {
            return Follower.start(set.withLinger(set.linger()));
        }
        System.getLogger(Follower.class.getName()).log(Level.WARNING,
                "no receipt will be complete, as this service may have sockets; set keyraft.linger to their longest life");
        return Follower.start(set.withLinger(Options.UNBOUNDED));
    }

    private static boolean setsLinger(Environment environment) {
        return Binder.get(environment).bind("keyraft.linger", Duration.class).isBound();
    }

    private static boolean hasSockets(ConfigurableListableBeanFactory beans) {
        return SOCKET_CLASSES.stream().anyMatch(name -> ClassUtils.isPresent(name, beans.getBeanClassLoader()));
    }

    @Bean(VALIDATOR)
    RevocationValidator keyraftRevocationValidator(Follower follower) {
        return new RevocationValidator(follower);
    }

    /** Spring's default refuses {@code at+jwt}. The follower tells access tokens from ID tokens. */
    @Bean
    @ConditionalOnMissingBean
    JwtTypeValidator keyraftTypeValidator() {
        return new JwtTypeValidator("at+jwt", "JWT");
    }

    @Bean
    static Guard keyraftGuard(ConfigurableListableBeanFactory beans, Environment environment) {
        return new Guard(beans, setsLinger(environment) || hasSockets(beans));
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    static class ServletConfiguration {
        @Bean
        FilterRegistrationBean<Filter> keyraftStreamFilter(Environment environment) {
            var registration = new FilterRegistrationBean<Filter>(new ServletStreams());
            registration.setOrder(environment.getProperty("spring.security.filter.order", int.class, -100) - 1);
            registration.setDispatcherTypes(DispatcherType.REQUEST, DispatcherType.ASYNC, DispatcherType.INCLUDE);
            return registration;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
    static class ReactiveConfiguration {
        @Bean
        WebFilter keyraftStreamFilter() {
            return new ReactiveStreams();
        }
    }
}
