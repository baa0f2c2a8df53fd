package io.github.keyraft.revocations.kafka;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.Options;
import io.github.keyraft.revocations.Verdict;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator;
import org.apache.kafka.common.security.oauthbearer.JwtValidator;
import org.apache.kafka.common.security.oauthbearer.JwtValidatorException;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.json.JsonMapper;

/**
 * Verifies a token as Kafka does, and then refuses it if it is revoked. Name this class in each listener's
 * {@code sasl.oauthbearer.jwt.validator.class}, and set {@code keyraft.nodes} and {@code keyraft.credential.file}.
 */
public final class BrokerValidator implements JwtValidator {
    private static final ObjectReader JSON = JsonMapper.shared().readerForMapOf(Object.class);
    private static final Pattern HANDLER = Pattern.compile("(listener\\.name\\..+)\\.oauthbearer\\.sasl\\.server\\.callback\\.handler\\.class");
    /** Kafka makes a validator for each network thread. Those with equal options share a follower. */
    private static final List<BrokerValidator> OPEN = new ArrayList<>();

    private final JwtValidator kafka = new BrokerJwtValidator();
    private Options options;
    private Follower follower;
    private boolean hasDelegationTokens;

    @Override
    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> jaasEntries) {
        requireCheckOnOtherListeners(configs);
        // A client can trade its login for a delegation token. We never see that token, and the controller decides its lifetime.
        hasDelegationTokens = configs.get("delegation.token.secret.key") instanceof Password key && !key.value().isEmpty();
        long sessionMillis = read(configs, "oauthbearer.connections.max.reauth.ms")
                .or(() -> read(configs, "connections.max.reauth.ms")).map(Long::parseLong).orElse(0L);
        options = new Options(
                read(configs, "keyraft.nodes").map(nodes -> List.of(nodes.split(","))).orElse(null),
                read(configs, "keyraft.credential.file").orElse(null),
                read(configs, "keyraft.instance").orElse(null),
                read(configs, "keyraft.bound.ms").map(Long::parseLong).map(Duration::ofMillis).orElse(null),
                hasDelegationTokens || sessionMillis <= 0 ? Options.UNBOUNDED : Duration.ofMillis(sessionMillis),
                read(configs, "keyraft.sandbox").map(Boolean::parseBoolean).orElse(false));
        kafka.configure(configs, mechanism, jaasEntries);
        synchronized (OPEN) {
            follower = findSharedFollower().orElseGet(() -> Follower.start(options));
            OPEN.add(this);
        }
    }

    @Override
    public OAuthBearerToken validate(String token) throws JwtValidatorException {
        OAuthBearerToken verified = kafka.validate(token);
        check(token);
        return verified;
    }

    /** Kafka calls this after it has closed the thread's connections. Delegation tokens outlive that, and so stay on receipts. */
    @Override
    public void close() throws IOException {
        synchronized (OPEN) {
            if (!hasDelegationTokens && OPEN.remove(this) && findSharedFollower().isEmpty()) {
                follower.close();
            }
        }
        kafka.close();
    }

    void check(String verifiedToken) {
        String[] parts = verifiedToken.split("\\.");
        Map<String, Object> claims = decode(parts[1]);
        if (claims.containsKey("cnf")) {
            throw new JwtValidatorException("Kafka cannot verify a proof of possession; send a bearer token");
        }
        Verdict verdict = follower.check(decode(parts[0]), claims);
        if (verdict != Verdict.OK) {
            throw new JwtValidatorException(verdict.message());
        }
    }

    /**
     * A receipt speaks for the whole broker. A listener needs a handler of its own to take signed tokens, and Kafka passes us the
     * other listeners' settings with their prefixes. It merges those of our listener into the broker-wide ones, so we cannot tell
     * whether another listener inherits this class, and each must name it.
     */
    private static void requireCheckOnOtherListeners(Map<String, ?> configs) {
        for (String name : configs.keySet()) {
            var handler = HANDLER.matcher(name);
            if (handler.matches()) {
                requireClass(configs, name, OAuthBearerValidatorCallbackHandler.class); // another handler may ignore the validator
                requireClass(configs, handler.group(1) + ".sasl.oauthbearer.jwt.validator.class", BrokerValidator.class);
            }
        }
    }

    private static void requireClass(Map<String, ?> configs, String name, Class<?> type) {
        if (!read(configs, name).orElse("").equals(type.getName())) {
            throw new ConfigException("keyraft: a listener could accept revoked tokens; set " + name + "=" + type.getName());
        }
    }

    private Optional<Follower> findSharedFollower() {
        return OPEN.stream().filter(other -> other.options.equals(options)).map(other -> other.follower).findAny();
    }

    private static Optional<String> read(Map<String, ?> configs, String name) {
        return Optional.ofNullable(configs.get(name)).map(value -> value.toString().strip());
    }

    private static Map<String, Object> decode(String part) {
        try {
            return JSON.readValue(Base64.getUrlDecoder().decode(part));
        } catch (JacksonException | IllegalArgumentException e) {
            throw new JwtValidatorException(Verdict.MALFORMED.message());
        }
    }
}
