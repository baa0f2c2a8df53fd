package io.github.keyraft.revocations;

/** The result of a check. Over HTTP, answer {@link #STALE} with 503 and the other refusals with 401 (RFC 6750, section 3.1). */
public enum Verdict {
    OK("the token is not revoked"),
    STALE("this service has no fresh revocations from Keyraft; try again later"),
    UNTRUSTED("the issuer or signing key of the token is not trusted; get a new token"),
    MALFORMED("the token is not an access token of Keyraft; send one"),
    EXPIRED("the token has expired; get a new one"),
    REVOKED("the token is revoked; get a new one"),
    SANDBOX("the token is from a sandbox key, and this service is no sandbox; use a production key");

    private final String message;

    Verdict(String message) {
        this.message = message;
    }

    /** Returns an explanation that the token's sender may see. */
    public String message() {
        return message;
    }
}
