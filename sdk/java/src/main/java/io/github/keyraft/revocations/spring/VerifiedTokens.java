package io.github.keyraft.revocations.spring;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.nimbusds.jwt.JWT;
import com.nimbusds.jwt.JWTClaimsSet;
import com.nimbusds.jwt.SignedJWT;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.text.ParseException;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Remembers which tokens have passed one decoder's Nimbus, by their SHA-256 hashes. When the newer of its two sets is full, the
 * older one goes, and with it the tokens that nobody has used since. It is safe for concurrent use.
 */
final class VerifiedTokens {
    static final int GENERATION = 50_000;

    private record Digest(long first, long second, long third, long fourth) {}

    private record Generations(Set<Digest> newer, Set<Digest> older) {}

    private final AtomicReference<Generations> known = new AtomicReference<>(new Generations(ConcurrentHashMap.newKeySet(), Set.of()));

    /** Returns the claims of a remembered token that has not expired. */
    Optional<JWTClaimsSet> recall(JWT jwt) {
        Digest digest = digestOf(jwt);
        Generations now = known.get();
        boolean isRecent = now.newer().contains(digest);
        if (!isRecent && !now.older().contains(digest)) {
            return Optional.empty();
        }
        if (!isRecent) {
            add(digest);
        }

        try {
            return Optional.of(jwt.getJWTClaimsSet()).filter(claims -> System.currentTimeMillis() < claims.getExpirationTime().getTime());
        } catch (ParseException e) {
            return Optional.empty();
        }
    }

    /** Remembers a token from which Nimbus has got these claims, and returns them. */
    JWTClaimsSet remember(JWT jwt, JWTClaimsSet claims) {
        try {
            // An application's own processor may return other claims than the token's, and must then see each call.
            if (jwt instanceof SignedJWT && claims.getExpirationTime() != null && claims.equals(jwt.getJWTClaimsSet())) {
                add(digestOf(jwt));
            }
            return claims;
        } catch (ParseException e) {
            return claims;
        }
    }

    private void add(Digest digest) {
        known.updateAndGet(now -> now.newer().size() < GENERATION ? now : new Generations(ConcurrentHashMap.newKeySet(), now.newer()))
                .newer().add(digest);
    }

    private static Digest digestOf(JWT jwt) {
        try {
            var bytes = ByteBuffer.wrap(MessageDigest.getInstance("SHA-256").digest(jwt.getParsedString().getBytes(UTF_8)));
            return new Digest(bytes.getLong(), bytes.getLong(), bytes.getLong(), bytes.getLong());
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java platform has SHA-256", e);
        }
    }
}
