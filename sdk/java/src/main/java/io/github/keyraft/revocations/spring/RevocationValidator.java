package io.github.keyraft.revocations.spring;

import io.github.keyraft.revocations.Follower;
import io.github.keyraft.revocations.Verdict;
import java.util.Base64;
import java.util.function.Supplier;
import org.springframework.http.HttpStatus;
import org.springframework.security.oauth2.core.OAuth2Error;
import org.springframework.security.oauth2.core.OAuth2ErrorCodes;
import org.springframework.security.oauth2.core.OAuth2TokenValidator;
import org.springframework.security.oauth2.core.OAuth2TokenValidatorResult;
import org.springframework.security.oauth2.jwt.BadJwtException;
import org.springframework.security.oauth2.jwt.Jwt;
import org.springframework.web.server.ResponseStatusException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.json.JsonMapper;

/** Makes a JWT decoder of Spring Security refuse revoked tokens. It is safe for concurrent use, and never blocks. */
public final class RevocationValidator implements OAuth2TokenValidator<Jwt> {
    /** Thrown while the follower is stale. A validation error would become a 401, and make clients discard good tokens. */
    public static final class StaleException extends ResponseStatusException {
        StaleException() {
            this(null);
        }

        StaleException(Throwable cause) {
            super(HttpStatus.SERVICE_UNAVAILABLE, Verdict.STALE.message(), cause);
        }
    }

    private static final ObjectReader JSON = JsonMapper.shared().readerForMapOf(Object.class);

    /** A token is checked at its decoder and again in the filter chain, and parsing is most of the cost. No verdict is kept. */
    private final ThreadLocal<Jwt> lastParsed = new ThreadLocal<>();
    private final Follower follower;

    /** Creates a validator. The caller closes the follower. */
    public RevocationValidator(Follower follower) {
        this.follower = follower;
    }

    @Override
    public OAuth2TokenValidatorResult validate(Jwt jwt) {
        if (jwt.hasClaim("cnf") && !Possession.proves(jwt.getClaim("cnf"))) {
            return refuse("the token is bound to a key, and this service has verified no proof of it");
        }
        Verdict verdict = follower.check(jwt.getHeaders(), jwt.getClaims());
        return switch (verdict) {
            case OK -> OAuth2TokenValidatorResult.success();
            case STALE -> throw new StaleException();
            default -> refuse(verdict.message());
        };
    }

    /**
     * Checks a token that you have verified. It reads the claims anew, because a decoder or converter may change or drop them.
     * A token with {@code cnf} is refused; if you have verified its proof, use {@link Follower#check}.
     *
     * @throws BadJwtException if the token is refused
     * @throws StaleException while the follower is stale
     */
    public void check(String verifiedToken) {
        var result = validate(parseOnce(verifiedToken));
        if (result.hasErrors()) {
            throw new BadJwtException(result.getErrors().iterator().next().getDescription());
        }
    }

    /** Returns what checks a token again that has passed {@link #check}, in any thread. */
    Supplier<Verdict> recheckOf(String acceptedToken) {
        Jwt jwt = parseOnce(acceptedToken);
        return () -> follower.check(jwt.getHeaders(), jwt.getClaims());
    }

    Follower follower() {
        return follower;
    }

    private Jwt parseOnce(String token) {
        var former = follower.recallFormer(token);
        if (former.isPresent()) {
            return new Jwt(token, null, null, former.get().header(), former.get().claims());
        }
        Jwt jwt = lastParsed.get();
        if (jwt == null || !jwt.getTokenValue().equals(token)) {
            jwt = parse(token);
            lastParsed.set(jwt);
        }
        return jwt;
    }

    private static Jwt parse(String token) {
        String[] parts = token.split("\\.");
        if (parts.length != 3) {
            throw new BadJwtException(Verdict.MALFORMED.message());
        }
        try {
            var base64 = Base64.getUrlDecoder();
            return new Jwt(token, null, null, JSON.readValue(base64.decode(parts[0])), JSON.readValue(base64.decode(parts[1])));
        } catch (JacksonException | IllegalArgumentException e) {
            throw new BadJwtException(Verdict.MALFORMED.message());
        }
    }

    private static OAuth2TokenValidatorResult refuse(String description) {
        return OAuth2TokenValidatorResult.failure(new OAuth2Error(OAuth2ErrorCodes.INVALID_TOKEN, description, null));
    }
}
