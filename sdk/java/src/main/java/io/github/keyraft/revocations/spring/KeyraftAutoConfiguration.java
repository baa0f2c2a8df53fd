package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.Options;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletResponse;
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

/** Makes Spring Security refuse revoked tokens. The properties below {@code keyraft} are the {@link Options}. */
@AutoConfiguration
@ConditionalOnClass(JwtDecoder.class)
@ConditionalOnProperty(name = "keyraft.enabled", matchIfMissing = true)
public class KeyraftAutoConfiguration {
    static final String VALIDATOR = "keyraftRevocationValidator";

    @Bean
    @ConditionalOnMissingBean
    Follower keyraftFollower(Environment environment) {
        return Follower.start(Binder.get(environment).bindOrCreate("keyraft", Options.class));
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
    static Guard keyraftGuard(ConfigurableListableBeanFactory beans) {
        return new Guard(beans);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
    static class ServletConfiguration {
        @Bean
        FilterRegistrationBean<Filter> keyraftStaleFilter(Environment environment) {
            var registration = new FilterRegistrationBean<Filter>((request, response, chain) -> {
                try {
                    chain.doFilter(request, response);
                } catch (RevocationValidator.StaleException e) {
                    var http = (HttpServletResponse) response;
                    http.setStatus(e.getStatusCode().value());
                    http.setHeader("Retry-After", "1");
                    http.setContentType("text/plain");
                    http.getWriter().println(e.getReason());
                }
            });
            registration.setOrder(environment.getProperty("spring.security.filter.order", int.class, -100) - 1);
            return registration;
        }
    }
}
