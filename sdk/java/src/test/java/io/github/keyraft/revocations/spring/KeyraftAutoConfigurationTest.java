package io.github.keyraft.revocations.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import io.github.keyraft.revocations.Verdict;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.springframework.asm.ClassWriter;
import org.springframework.asm.Opcodes;
import org.springframework.beans.factory.BeanCreationException;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.MapPropertySource;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtTypeValidator;
import org.springframework.security.oauth2.jwt.JwtValidators;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;

class KeyraftAutoConfigurationTest {
    @AutoClose final ScriptedNode node = new ScriptedNode();
    final Map<String, Object> properties = new HashMap<>(
            Map.of("keyraft.nodes[0]", node.url(), "keyraft.credential-file", node.credentialFile.toString()));
    ClassLoader loader = getClass().getClassLoader();

    static class NoDecoder {}

    static class OwnCheck {
        OwnCheck(RevocationValidator revocations) {}
    }

    static class CheckingDecoder {
        @Bean
        JwtDecoder decoder(RevocationValidator revocations, JwtTypeValidator type) {
            var decoder = NimbusJwtDecoder.withJwkSetUri(Tokens.ISSUER).build();
            decoder.setJwtValidator(JwtValidators.createDefaultWithValidators(revocations, type));
            return decoder;
        }
    }

    AnnotationConfigApplicationContext start(Class<?> application) {
        var context = new AnnotationConfigApplicationContext();
        context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("test", properties));
        context.setClassLoader(loader);
        context.register(application, KeyraftAutoConfiguration.class);
        context.refresh();
        return context;
    }

    @Test
    void doesNotStartIfNothingChecksRevocations() {
        var error = assertThrows(IllegalStateException.class, () -> start(NoDecoder.class));
        assertTrue(error.getMessage().contains("RevocationValidator"), error.getMessage());
        assertEquals(1, node.signOffs.size());
        start(OwnCheck.class).close();
    }

    @Test
    void doesNotStartWithoutSettings() {
        properties.clear();
        var error = assertThrows(BeanCreationException.class, () -> start(CheckingDecoder.class));
        assertEquals("keyraft: set nodes to the URLs of Keyraft's nodes", error.getRootCause().getMessage());
    }

    @Test
    void takesTheTokenOfASandboxKeyOnlyAsASandbox() {
        var claims = Tokens.claims("kept");
        claims.put("key_type", "SANDBOX");
        try (var context = start(CheckingDecoder.class)) {
            assertEquals(Verdict.SANDBOX, context.getBean(Follower.class).check(Tokens.HEADER, claims));
        }
        properties.put("keyraft.sandbox", "true");
        try (var context = start(CheckingDecoder.class)) {
            assertEquals(Verdict.OK, context.getBean(Follower.class).check(Tokens.HEADER, claims));
        }
    }

    @Test
    void declaresItsProperties() {
        properties.putAll(Map.of("keyraft.bound", "1m", "keyraft.linger", "1h"));
        start(CheckingDecoder.class).close();
        assertTrue(node.signOffs.get(0).endsWith("&bound_ms=60000&linger_ms=3600000"), node.signOffs.get(0));
    }

    @Test
    void declaresNoLimitIfTheApplicationMayHaveSockets() {
        loader = new ClassLoader(loader) {
            @Override
            protected Class<?> findClass(String name) throws ClassNotFoundException {
                if (!name.equals("org.springframework.web.socket.WebSocketHandler")) {
                    return super.findClass(name);
                }
                var empty = new ClassWriter(0);
                empty.visit(Opcodes.V17, Opcodes.ACC_PUBLIC, name.replace('.', '/'), null, "java/lang/Object", null);
                byte[] code = empty.toByteArray();
                return defineClass(name, code, 0, code.length);
            }
        };
        start(CheckingDecoder.class).close();
        assertTrue(node.signOffs.get(0).endsWith("&linger_ms=unbounded"), node.signOffs.get(0));
    }

    @Test
    void refusesABoundTokenOutsideAServletRequest() {
        try (var context = start(CheckingDecoder.class)) {
            var validator = context.getBean(RevocationValidator.class);
            var claims = Tokens.claims("kept");
            assertFalse(validator.validate(new Jwt("token", null, null, Tokens.HEADER, claims)).hasErrors());
            claims.put("cnf", Map.of("jkt", "thumbprint"));
            assertTrue(validator.validate(new Jwt("token", null, null, Tokens.HEADER, claims)).hasErrors());
        }
    }
}
