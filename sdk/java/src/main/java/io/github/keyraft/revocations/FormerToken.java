package io.github.keyraft.revocations;

import java.util.Map;

/**
 * An access token of the server that had the issuer before, in Keyraft's form. A node has verified its signature. Check its
 * issuer, audience, expiry and proof of possession, and pass it to {@link Follower#check} at every use.
 */
public record FormerToken(Map<String, Object> header, Map<String, Object> claims) {}
