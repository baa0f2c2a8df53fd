package io.github.keyraft.revocations.kafka;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.Curve;
import com.nimbusds.jose.jwk.JWK;
import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.jose.jwk.gen.ECKeyGenerator;
import io.github.keyraft.revocations.ScriptedNode;
import io.github.keyraft.revocations.Tokens;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.AppConfigurationEntry.LoginModuleControlFlag;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.internals.BrokerSecurityConfigs;
import org.apache.kafka.common.network.ChannelBuilders;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.oauthbearer.JwtValidator;
import org.apache.kafka.common.security.oauthbearer.JwtValidatorException;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.internals.LogContext;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BrokerValidatorTest {
    static final String VALIDATOR = "sasl.oauthbearer.jwt.validator.class";
    static final String HANDLER = "oauthbearer.sasl.server.callback.handler.class";

    @AutoClose final ScriptedNode node = new ScriptedNode();
    JWK key;
    Map<String, Object> configs;

    static JWK generateKey() throws Exception {
        return new ECKeyGenerator(Curve.P_256).keyID("k1").algorithm(JWSAlgorithm.ES256).generate();
    }

    static Map<String, Object> buildConfigs(ScriptedNode node, JWK key, Path folder) throws Exception {
        String keys = "file:" + Files.writeString(folder.resolve("keys.json"), new JWKSet(key).toString());
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", keys);
        var configs = new ConfigDef().withClientSaslSupport().parse(Map.of("sasl.oauthbearer.jwks.endpoint.url", keys,
                "sasl.oauthbearer.expected.issuer", Tokens.ISSUER, "sasl.oauthbearer.expected.audience", "orders"));
        configs.putAll(Map.of("keyraft.nodes", node.url(), "keyraft.credential.file", node.credentialFile.toString()));
        return configs;
    }

    static <V extends JwtValidator> V configure(V validator, Map<String, ?> configs) {
        validator.configure(configs, "OAUTHBEARER", List.of(new AppConfigurationEntry("login", LoginModuleControlFlag.REQUIRED, Map.of())));
        return validator;
    }

    @BeforeEach
    void setUp(@TempDir Path folder) throws Exception {
        key = generateKey();
        configs = buildConfigs(node, key, folder);
    }

    @Test
    void refusesRevokedForgedAndBoundTokens() throws Exception {
        try (var validator = configure(new BrokerValidator(), configs)) {
            var claims = Tokens.claims("kept");
            assertEquals("ann", validator.validate(Tokens.sign(key, claims)).principalName());
            assertThrows(JwtValidatorException.class, () -> validator.validate(Tokens.sign(key, Tokens.claims("gone"))));
            assertThrows(JwtValidatorException.class, () -> validator.validate(Tokens.sign(generateKey(), claims)));
            claims.put("cnf", Map.of("jkt", "thumbprint"));
            assertThrows(JwtValidatorException.class, () -> validator.validate(Tokens.sign(key, claims)));
        }
    }

    @Test
    void takesTheTokenOfASandboxKeyOnlyAsASandbox() throws Exception {
        var claims = Tokens.claims("kept");
        claims.put("key_type", "SANDBOX");
        String token = Tokens.sign(key, claims);
        try (var validator = configure(new BrokerValidator(), configs)) {
            assertThrows(JwtValidatorException.class, () -> validator.validate(token));
        }
        configs.put("keyraft.sandbox", "true");
        try (var validator = configure(new BrokerValidator(), configs)) {
            assertEquals("ann", validator.validate(token).principalName());
        }
    }

    void addListener(String name) {
        String prefix = new ListenerName(name).configPrefix();
        configs.put(prefix + "sasl.enabled.mechanisms", "OAUTHBEARER");
        configs.put(prefix + "oauthbearer.sasl.jaas.config", OAuthBearerLoginModule.class.getName() + " required;");
        configs.put(prefix + HANDLER, OAuthBearerValidatorCallbackHandler.class.getName());
        configs.put(prefix + VALIDATOR, BrokerValidator.class.getName());
    }

    /** Makes the broker's own call, so that Kafka decides which settings the validator sees. */
    void openAndClose(String listener) {
        var broker = new AbstractConfig(BrokerSecurityConfigs.CONFIG_DEF, configs, false);
        ChannelBuilders.serverChannelBuilder(new ListenerName(listener), false, SecurityProtocol.SASL_PLAINTEXT, broker,
                null, null, Time.SYSTEM, new LogContext(), version -> null).close();
    }

    @Test
    void startsIfEveryListenerChecks() {
        addListener("CLIENT");
        addListener("OTHER");
        configs.put("listener.name.internal.plain.sasl.server.callback.handler.class", "example.Passwords");
        openAndClose("CLIENT");
        openAndClose("OTHER");
        assertEquals(2, node.signOffs.size());
    }

    @Test
    void theBrokerWideSettingCoversAListenerThatIsAddedLater() {
        addListener("CLIENT");
        addListener("LATER");
        configs.put(VALIDATOR, configs.remove("listener.name.later." + VALIDATOR));
        openAndClose("LATER");
        assertEquals(1, node.signOffs.size());
    }

    @ParameterizedTest
    @CsvSource({VALIDATOR + ",", VALIDATOR + ",example.Validator", HANDLER + ",example.Handler"})
    void doesNotStartIfAnotherListenerSkipsTheCheck(String setting, String value) {
        addListener("CLIENT");
        addListener("OTHER");
        String name = "listener.name.other." + setting;
        String advice = "set " + name + "=" + configs.get(name);
        configs.compute(name, (same, old) -> value);
        Throwable error = assertThrows(KafkaException.class, () -> openAndClose("CLIENT"));
        while (error.getCause() != null) {
            error = error.getCause();
        }
        assertTrue(error.getMessage().endsWith(advice), error.getMessage());
        assertEquals(List.of(), node.polls);
    }

    @Test
    void theLastValidatorSignsOffForAll() throws Exception {
        var first = configure(new BrokerValidator(), configs);
        var second = configure(new BrokerValidator(), configs);
        first.close();
        first.close();
        assertEquals(List.of(), node.signOffs);
        second.close();
        assertEquals(1, node.signOffs.size());
    }

    @ParameterizedTest
    @CsvSource({"0,,unbounded", "5000,,5000", "5000,9000,9000", "5000,0,unbounded", "-1,,unbounded", "9223372036854775807,,unbounded"})
    void declaresTheSessionLimitThatKafkaApplies(long ofListener, Long ofMechanism, String linger) throws Exception {
        configs.put("connections.max.reauth.ms", ofListener);
        configs.put("oauthbearer.connections.max.reauth.ms", ofMechanism);
        configure(new BrokerValidator(), configs).close();
        assertTrue(node.signOffs.get(0).endsWith("&linger_ms=" + linger), node.signOffs.get(0));
    }
}
