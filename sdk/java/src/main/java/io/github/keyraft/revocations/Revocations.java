package io.github.keyraft.revocations;

import io.github.keyraft.revocations.Page.Issuer;
import io.github.keyraft.revocations.Page.Revocation;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** What the feed has said so far. One thread changes it, while any number check tokens without a lock. */
final class Revocations {
    static final String KINDS = "apikey,application,client,grant,key,keymanager,root,session,subject,token";

    private static final Pattern EV = Pattern.compile("\\d+\\.(\\d{1,18})");
    private static final List<Map.Entry<String, String>> KINDS_AND_CLAIMS = List.of(
            Map.entry("token", "jti"), Map.entry("token", "root"), Map.entry("root", "root"), Map.entry("grant", "gid"),
            Map.entry("client", "client_id"), Map.entry("client", "root_client"), Map.entry("subject", "sub"),
            Map.entry("application", "app"));

    private record Target(String tenant, String kind, String name) {}

    /** A time on both clocks, because the monotonic one stops while the machine sleeps and the wall clock can be set back. */
    record Moment(long nanos, long wallMillis) {
        static Moment now() {
            return new Moment(System.nanoTime(), System.currentTimeMillis());
        }

        Moment plusMillis(long millis) {
            return new Moment(nanos + millis * 1_000_000, wallMillis + millis);
        }

        boolean hasPassed() {
            return System.nanoTime() - nanos >= 0 || System.currentTimeMillis() >= wallMillis;
        }
    }

    private final Map<Target, List<Revocation>> byTarget = new ConcurrentHashMap<>();
    private volatile Map<String, Issuer> issuers = Map.of();
    private volatile long minExp;
    private long dropBelow; // 0 within a snapshot, whose last page may lower minExp
    private volatile Moment freshUntil = Moment.now();

    void apply(Page page, Moment requested) {
        for (Revocation r : page.revocations()) {
            byTarget.merge(new Target(r.tenant(), r.kind(), r.target()), List.of(r),
                    (known, added) -> known.contains(r) ? known : Stream.concat(known.stream(), added.stream()).toList());
        }
        issuers = Objects.requireNonNullElse(page.issuers(), issuers);
        minExp = Objects.requireNonNullElse(page.minExp(), minExp);
        dropBelow = Objects.requireNonNullElse(page.minExp(), 0L);
        if (page.freshMs() != null) {
            freshUntil = requested.plusMillis(page.freshMs());
        }
    }

    void dropExpired() {
        byTarget.replaceAll((target, known) -> known.stream().filter(r -> r.expiresAt() == 0 || r.expiresAt() >= dropBelow).toList());
        byTarget.values().removeIf(List::isEmpty);
    }

    Map<String, Issuer> issuers() {
        return issuers;
    }

    void markStale() {
        freshUntil = Moment.now();
    }

    boolean isFresh() {
        return !freshUntil.hasPassed();
    }

    Verdict check(Map<String, ?> header, Map<String, ?> claims) {
        if (!isFresh()) {
            return Verdict.STALE;
        }
        Issuer issuer = issuers.get(text(claims.get("iss")));
        String keyId = text(header.get("kid"));
        if (issuer == null || !issuer.keys().contains(keyId)) {
            return Verdict.UNTRUSTED;
        }
        Object type = header.get("typ");
        boolean isAccessToken = "at+jwt".equals(type) || "JWT".equals(type) && "access".equals(claims.get("token_use"));
        Long expiry = seconds(claims.get("exp"));
        var ev = EV.matcher(text(claims.get("ev")));
        if (!isAccessToken || expiry == null || !ev.matches()) {
            return Verdict.MALFORMED;
        }
        long event = Long.parseLong(ev.group(1));
        long issuedAt = Objects.requireNonNullElse(seconds(claims.get("iat")), 0L);
        boolean isRevoked = false;
        for (Target target : listTargets(issuer.tenant(), keyId, claims)) {
            for (Revocation r : byTarget.getOrDefault(target, List.of())) {
                isRevoked |= r.covers(event, issuedAt);
            }
        }
        if (expiry < minExp) { // after the lookup, during which the token's revocation may have been dropped
            return Verdict.EXPIRED;
        }
        return isRevoked ? Verdict.REVOKED : Verdict.OK;
    }

    private static List<Target> listTargets(String tenant, String keyId, Map<String, ?> claims) {
        var targets = new ArrayList<Target>();
        targets.add(new Target(tenant, "key", keyId));
        targets.add(new Target(tenant, "keymanager", "resident"));
        for (var kindAndClaim : KINDS_AND_CLAIMS) {
            if (claims.get(kindAndClaim.getValue()) instanceof String name) {
                targets.add(new Target(tenant, kindAndClaim.getKey(), name));
            }
        }
        if (claims.get("derived_from") instanceof List<?> origins) {
            for (Object origin : origins) {
                String[] kindAndName = text(origin).split(":", 2);
                if (kindAndName.length == 2) {
                    targets.add(new Target(tenant, kindAndName[0], kindAndName[1]));
                }
            }
        }
        return targets;
    }

    private static String text(Object value) {
        return value instanceof String string ? string : "";
    }

    private static Long seconds(Object time) {
        if (time instanceof Instant instant) {
            return instant.getEpochSecond();
        }
        return time instanceof Number number ? number.longValue() : null;
    }
}
