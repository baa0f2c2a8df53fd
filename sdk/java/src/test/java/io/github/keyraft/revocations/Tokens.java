package io.github.keyraft.revocations;

import com.nimbusds.jose.JOSEException;
import com.nimbusds.jose.JWSHeader;
import com.nimbusds.jose.JWSObject;
import com.nimbusds.jose.Payload;
import com.nimbusds.jose.crypto.factories.DefaultJWSSignerFactory;
import com.nimbusds.jose.jwk.JWK;
import java.text.ParseException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Makes tokens like those that Keyraft issues to a user. */
public final class Tokens {
    public static final String ISSUER = "https://sts.example.com";
    public static final Map<String, Object> HEADER = Map.of("typ", "at+jwt", "kid", "k1");

    private Tokens() {}

    public static Map<String, Object> claims(String id) {
        return new HashMap<>(Map.of("iss", ISSUER, "aud", "orders", "sub", "ann", "client_id", "shop", "jti", id, "gid", "grant-" + id,
                "derived_from", List.of("session:" + id), "iat", 1_700_000_000L, "exp", 4_000_000_000L, "ev", "1.10"));
    }

    public static String sign(JWK key, Map<String, Object> claims) throws JOSEException, ParseException {
        return sign(key, "at+jwt", claims);
    }

    public static String sign(JWK key, String type, Map<String, Object> claims) throws JOSEException, ParseException {
        var header = new HashMap<>(HEADER);
        header.put("typ", type);
        header.put("alg", key.getAlgorithm().getName());
        var token = new JWSObject(JWSHeader.parse(header), new Payload(claims));
        token.sign(new DefaultJWSSignerFactory().createJWSSigner(key));
        return token.serialize();
    }
}
