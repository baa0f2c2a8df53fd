import com.nimbusds.jose.jwk.JWKSet;
import com.nimbusds.oauth2.sdk.TokenIntrospectionRequest;
import com.nimbusds.oauth2.sdk.TokenIntrospectionResponse;
import com.nimbusds.oauth2.sdk.as.AuthorizationServerMetadata;
import com.nimbusds.oauth2.sdk.auth.ClientSecretBasic;
import com.nimbusds.oauth2.sdk.auth.Secret;
import com.nimbusds.oauth2.sdk.id.ClientID;
import com.nimbusds.oauth2.sdk.id.Issuer;
import com.nimbusds.oauth2.sdk.token.BearerAccessToken;
import com.nimbusds.openid.connect.sdk.op.OIDCProviderMetadata;

/** Parses an issuer's two metadata documents and its keys. With a token, it prints whether the token is active. */
public class Checks {
    public static void main(String[] args) throws Exception {
        var issuer = new Issuer(args[0]);
        var openid = OIDCProviderMetadata.resolve(issuer);
        var oauth = AuthorizationServerMetadata.resolve(issuer);
        if (!openid.getTokenEndpointURI().equals(oauth.getTokenEndpointURI()) || JWKSet.load(oauth.getJWKSetURI().toURL()).isEmpty()) {
            throw new IllegalStateException("the documents differ, or the issuer has no keys");
        }
        if (args.length > 1) {
            var login = new ClientSecretBasic(new ClientID("shop"), new Secret(System.getenv("SHOP_SECRET")));
            var request = new TokenIntrospectionRequest(oauth.getIntrospectionEndpointURI(), login, new BearerAccessToken(args[1]));
            System.out.println(TokenIntrospectionResponse.parse(request.toHTTPRequest().send()).toSuccessResponse().isActive());
        }
    }
}
