package io.github.keyraft.revocations;

import static java.util.Objects.requireNonNull;

import java.util.List;
import java.util.Map;
import java.util.Set;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.json.JsonMapper;

/** One response of the feed. The constructors refuse an incomplete one, so that it is never applied in part. */
record Page(String cursor, List<Revocation> revocations, Map<String, Issuer> issuers, Long minExp, Long freshMs) {
    static final int MAX_BYTES = 16 << 20;
    static final JsonMapper JSON = JsonMapper.builder()
            .propertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)
            .disable(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .build();

    Page {
        requireNonNull(cursor, "cursor");
        revocations = List.copyOf(revocations);
        issuers = issuers == null ? null : Map.copyOf(issuers);
    }

    record Issuer(String tenant, Set<String> keys, long formerUntil) {
        Issuer {
            requireNonNull(tenant, "tenant");
            keys = Set.copyOf(keys);
        }

        boolean hasFormerServer() {
            return System.currentTimeMillis() / 1000 < formerUntil;
        }
    }

    /** Times are Unix seconds, and 0 if absent. */
    record Revocation(Long seq, String tenant, String kind, String target, long issuedBefore, long expiresAt) {
        Revocation {
            requireNonNull(seq, "seq");
            requireNonNull(tenant, "tenant");
            requireNonNull(kind, "kind");
            requireNonNull(target, "target");
        }

        boolean covers(long event, long issuedAt) {
            boolean followsToken = seq > event || kind.equals("key"); // the thief of a key can write any event number
            boolean isOldEnough = issuedBefore == 0 || issuedAt <= issuedBefore;
            return followsToken && isOldEnough;
        }
    }
}
