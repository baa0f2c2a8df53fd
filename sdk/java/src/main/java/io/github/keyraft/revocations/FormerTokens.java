package io.github.keyraft.revocations;

import io.github.keyraft.revocations.Page.Issuer;
import io.github.keyraft.revocations.Revocations.Moment;
import java.io.IOException;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import tools.jackson.core.JacksonException;

/** What nodes have said about the JWTs of the server that had an issuer before. Only they can tell whom such a token stands for. */
final class FormerTokens {
    private static final long KEEP_MILLIS = 10_000;
    private static final int MAX_KEPT = 10_000;
    private static final int MAX_TOKEN_BYTES = 16 << 10;

    /** Returns the body of a node's answer about a token. */
    interface Asker {
        byte[] ask(String token) throws IOException;
    }

    private record Kept(Set<String> keys, Moment until, FormerToken answer) {}

    private final Map<String, Kept> kept = new ConcurrentHashMap<>();
    private final Revocations revocations;

    FormerTokens(Revocations revocations) {
        this.revocations = revocations;
    }

    /** Returns the issuer whose former server may have signed an unverified token. */
    Optional<Issuer> findIssuer(String token) {
        Map<String, Issuer> issuers = revocations.issuers();
        if (token.length() > MAX_TOKEN_BYTES || issuers.values().stream().noneMatch(Issuer::hasFormerServer)) {
            return Optional.empty();
        }
        String[] parts = token.split("\\.");
        if (parts.length != 3) {
            return Optional.empty();
        }
        try {
            var base64 = Base64.getUrlDecoder();
            String keyId = Page.JSON.readTree(base64.decode(parts[0])).path("kid").asString("");
            return Optional.ofNullable(issuers.get(Page.JSON.readTree(base64.decode(parts[1])).path("iss").asString("")))
                    .filter(issuer -> issuer.hasFormerServer() && !issuer.keys().contains(keyId));
        } catch (JacksonException | IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    Optional<FormerToken> find(String token, Asker node) throws IOException {
        Issuer issuer = findIssuer(token).orElse(null);
        if (issuer == null) {
            return Optional.empty();
        }
        Kept known = kept.get(token);
        if (known != null && known.keys().equals(issuer.keys()) && !known.until().hasPassed()) {
            return Optional.of(known.answer());
        }

        Moment until = Moment.now().plusMillis(KEEP_MILLIS);
        FormerToken answer = readAnswer(node.ask(token));
        if (answer.claims() == null) {
            kept.remove(token);
            return Optional.empty();
        }
        if (kept.size() >= MAX_KEPT) { // the newest stay, since their requests may still be under way
            Moment recent = Moment.now().plusMillis(KEEP_MILLIS - 1000);
            kept.values().removeIf(other -> other.until().nanos() - recent.nanos() < 0);
        }
        kept.put(token, new Kept(issuer.keys(), until, answer));
        return Optional.of(answer);
    }

    private static FormerToken readAnswer(byte[] body) throws IOException {
        try {
            return Page.JSON.readValue(body, FormerToken.class);
        } catch (JacksonException e) {
            throw new IOException("the node's answer is malformed", e);
        }
    }

    Optional<FormerToken> recall(String token) {
        return kept.isEmpty() ? Optional.empty() : Optional.ofNullable(kept.get(token)).map(Kept::answer);
    }
}
