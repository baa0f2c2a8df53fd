package io.github.keyraft.revocations;

import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Objects;

/**
 * The settings of a {@link Follower}. The constructor throws {@link IllegalArgumentException} for a bad value.
 *
 * @param nodes the URLs of Keyraft's nodes, in the order in which they are tried
 * @param credentialFile the file from {@code keyraft gateway register --revocations-only}, which may be replaced at any time
 * @param instance the name on receipts, or null for the host's
 * @param bound how old the data may become before all tokens are refused, or null for 30 seconds
 * @param linger for how long an open connection outlives the check of its token, or null for not at all
 * @param sandbox whether the service is a sandbox, or tells test calls from real ones by the claim {@code key_type}; otherwise a
 *     sandbox key's token is refused
 */
public record Options(List<String> nodes, String credentialFile, String instance, Duration bound, Duration linger, boolean sandbox) {
    /** The linger of connections that may stay open for ever. Anything over a year means the same. */
    public static final Duration UNBOUNDED = ChronoUnit.FOREVER.getDuration();

    public Options {
        require(nodes != null && !nodes.isEmpty(), "set nodes to the URLs of Keyraft's nodes");
        nodes = nodes.stream().map(node -> node.strip().replaceFirst("/+$", "")).toList();
        for (String node : nodes) {
            require(node.matches("https?://[^@?#\\s]+") && URI.create(node).getHost() != null, "give each node as https://HOST:PORT");
        }
        require(credentialFile != null, "set the credential file, which 'keyraft gateway register --revocations-only' writes");
        instance = Objects.requireNonNullElseGet(instance, Options::hostName);
        require(instance.matches("[\\w.-]{1,64}"), "set instance to a name of 1 to 64 letters, digits, '-', '_' and '.'");
        bound = Objects.requireNonNullElse(bound, Duration.ofSeconds(30));
        require(bound.toSeconds() >= 1 && bound.compareTo(Duration.ofDays(1)) <= 0, "choose a bound between a second and a day");
        linger = Objects.requireNonNullElse(linger, Duration.ZERO);
        require(!linger.isNegative(), "linger must not be negative");
    }

    /** Creates the options of a service that is no sandbox. */
    public Options(List<String> nodes, String credentialFile, String instance, Duration bound, Duration linger) {
        this(nodes, credentialFile, instance, bound, linger, false);
    }

    /** Returns these options for a sandbox. */
    public Options asSandbox() {
        return new Options(nodes, credentialFile, instance, bound, linger, true);
    }

    /** Returns options with defaults for everything else. */
    public static Options of(List<String> nodes, String credentialFile) {
        return new Options(nodes, credentialFile, null, null, null);
    }

    private static String hostName() {
        try {
            return InetAddress.getLocalHost().getHostName().split("\\.")[0];
        } catch (UnknownHostException e) {
            return "java";
        }
    }

    static void require(boolean condition, String advice) {
        if (!condition) {
            throw new IllegalArgumentException("keyraft: " + advice);
        }
    }
}
