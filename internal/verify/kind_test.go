package verify_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/verify"
)

// vendorTokens holds tokens in each vendor's format, with shortened IDs, names and times.
var vendorTokens = []struct {
	name, header, payload string
	want                  verify.Kind
}{
	{"Keycloak access token", "JWT", `{"exp":9,"iat":1,"auth_time":1,"jti":"onrtac:1","iss":"https://kc/realms/r","aud":"account","sub":"u","typ":"Bearer","azp":"web","sid":"s","acr":"1","allowed-origins":["*"],"realm_access":{"roles":["user"]},"scope":"openid email","email_verified":true,"preferred_username":"bob"}`, verify.AccessToken},
	{"Keycloak access token before 25, with a nonce", "JWT", `{"exp":9,"iat":1,"iss":"https://kc/realms/r","sub":"u","typ":"Bearer","azp":"web","nonce":"n","session_state":"s","scope":"openid"}`, verify.AccessToken},
	{"Keycloak lightweight access token", "JWT", `{"exp":9,"iat":1,"jti":"1","iss":"https://kc/realms/r","typ":"Bearer","azp":"web","sid":"s","scope":"openid"}`, verify.AccessToken},
	{"Keycloak access token with DPoP", "JWT", `{"exp":9,"iss":"https://kc/realms/r","sub":"u","typ":"DPoP","azp":"web","cnf":{"jkt":"x"}}`, verify.AccessToken},
	{"Keycloak ID token", "JWT", `{"exp":9,"iat":1,"auth_time":1,"jti":"1","iss":"https://kc/realms/r","aud":"web","sub":"u","typ":"ID","azp":"web","sid":"s","at_hash":"h","acr":"1","preferred_username":"bob"}`, verify.IDToken},
	{"Keycloak ID token of an ID token's own grant", "JWT", `{"exp":9,"iss":"https://kc/realms/r","aud":"web","sub":"u","typ":"ID","azp":"web"}`, verify.IDToken},
	{"Keycloak refresh token", "JWT", `{"exp":9,"iat":1,"jti":"1","iss":"https://kc/realms/r","aud":"https://kc/realms/r","sub":"u","typ":"Refresh","azp":"web","sid":"s","scope":"openid"}`, verify.RefreshToken},
	{"Keycloak offline token", "JWT", `{"iat":1,"iss":"https://kc/realms/r","sub":"u","typ":"Offline","azp":"web","scope":"offline_access"}`, verify.RefreshToken},
	{"Keycloak logout token", "logout+jwt", `{"iat":1,"exp":9,"jti":"1","iss":"https://kc/realms/r","aud":"web","sub":"u","typ":"Logout","sid":"s","events":{"http://schemas.openid.net/event/backchannel-logout":{}}}`, verify.SecurityEvent},
	{"Keycloak logout token without its header", "JWT", `{"iat":1,"exp":9,"iss":"https://kc/realms/r","aud":"web","sub":"u","typ":"Logout","events":{}}`, verify.SecurityEvent},
	{"Keycloak registration token", "JWT", `{"iat":1,"jti":"1","iss":"https://kc/realms/r","aud":"https://kc/realms/r","typ":"RegistrationAccessToken","registration_auth":"authenticated"}`, verify.RegistrationToken},
	{"Keycloak initial access token", "JWT", `{"exp":9,"iss":"https://kc/realms/r","aud":"https://kc/realms/r","typ":"InitialAccessToken"}`, verify.RegistrationToken},

	{"Okta access token", "", `{"ver":1,"jti":"AT.0m","iss":"https://x.okta.com/oauth2/default","aud":"api://default","iat":1,"exp":9,"cid":"0oa","uid":"00u","scp":["openid"],"auth_time":1,"sub":"bob"}`, verify.AccessToken},
	{"Okta access token of a service", "", `{"ver":1,"jti":"AT.0m","iss":"https://x.okta.com/oauth2/default","aud":"api://default","iat":1,"exp":9,"cid":"0oa","scp":["read"],"sub":"0oa"}`, verify.AccessToken},
	{"Okta ID token", "", `{"sub":"00u","name":"Bob","ver":1,"iss":"https://x.okta.com/oauth2/default","aud":"0oa","iat":1,"exp":9,"jti":"ID.4e","amr":["pwd"],"idp":"00o","preferred_username":"bob","auth_time":1,"at_hash":"h"}`, verify.IDToken},
	{"Okta ID token without its access token", "", `{"sub":"00u","ver":1,"iss":"https://x.okta.com/oauth2/default","aud":"0oa","iat":1,"exp":9,"jti":"ID.4e","amr":["pwd"],"idp":"00o","nonce":"n","auth_time":1}`, verify.IDToken},

	{"Auth0 access token", "JWT", `{"iss":"https://x.eu.auth0.com/","sub":"auth0|1","aud":["https://api","https://x.eu.auth0.com/userinfo"],"iat":1,"exp":9,"azp":"c","scope":"openid read"}`, verify.AccessToken},
	{"Auth0 access token by RFC 9068", "at+jwt", `{"iss":"https://x.eu.auth0.com/","sub":"auth0|1","aud":"https://api","iat":1,"exp":9,"jti":"1","client_id":"c"}`, verify.AccessToken},
	{"Auth0 access token of a machine", "JWT", `{"iss":"https://x.eu.auth0.com/","sub":"c@clients","aud":"https://api","iat":1,"exp":9,"azp":"c","gty":"client-credentials"}`, verify.Unknown},
	{"Auth0 ID token", "JWT", `{"nickname":"bob","name":"Bob","picture":"p","updated_at":"2026-01-01T00:00:00Z","email":"bob@x","email_verified":true,"iss":"https://x.eu.auth0.com/","aud":"c","iat":1,"exp":9,"sub":"auth0|1","sid":"s"}`, verify.IDToken},
	{"Auth0 ID token with a nonce", "JWT", `{"iss":"https://x.eu.auth0.com/","aud":"c","iat":1,"exp":9,"sub":"auth0|1","nonce":"n"}`, verify.IDToken},
	{"Auth0 logout token", "logout+jwt", `{"iss":"https://x.eu.auth0.com/","sub":"auth0|1","aud":"c","iat":1,"jti":"1","events":{"http://schemas.openid.net/event/backchannel-logout":{}},"sid":"s"}`, verify.SecurityEvent},

	{"Entra access token v1", "JWT", `{"aud":"api://a","iss":"https://sts.windows.net/t/","iat":1,"nbf":1,"exp":9,"acr":"1","aio":"x","amr":["pwd"],"appid":"c","appidacr":"1","idp":"i","oid":"o","rh":"r","scp":"read","sub":"s","tid":"t","unique_name":"bob","uti":"u","ver":"1.0"}`, verify.AccessToken},
	{"Entra access token v2", "JWT", `{"aud":"a","iss":"https://login.microsoftonline.com/t/v2.0","iat":1,"nbf":1,"exp":9,"aio":"x","azp":"c","azpacr":"1","name":"Bob","oid":"o","preferred_username":"bob","rh":"r","scp":"read","sub":"s","tid":"t","uti":"u","ver":"2.0"}`, verify.AccessToken},
	{"Entra access token v2 of a service", "JWT", `{"aud":"a","iss":"https://login.microsoftonline.com/t/v2.0","iat":1,"nbf":1,"exp":9,"aio":"x","azp":"c","azpacr":"1","oid":"o","rh":"r","roles":["Read"],"sub":"o","tid":"t","uti":"u","ver":"2.0"}`, verify.Unknown},
	{"Entra ID token v2", "JWT", `{"aud":"c","iss":"https://login.microsoftonline.com/t/v2.0","iat":1,"nbf":1,"exp":9,"name":"Bob","oid":"o","preferred_username":"bob","rh":"r","sub":"s","tid":"t","uti":"u","ver":"2.0"}`, verify.IDToken},
	{"Entra ID token v2 with roles", "JWT", `{"aud":"c","iss":"https://login.microsoftonline.com/t/v2.0","iat":1,"exp":9,"nonce":"n","roles":["Read"],"sub":"s","tid":"t","uti":"u","ver":"2.0"}`, verify.IDToken},

	{"WSO2 access token", "at+jwt", `{"sub":"u","aut":"APPLICATION_USER","binding_type":"sso-session","iss":"https://is:9443/oauth2/token","client_id":"c","aud":"c","nbf":1,"azp":"c","org_id":"o","scope":"openid","exp":9,"iat":1,"jti":"1"}`, verify.AccessToken},
	{"WSO2 access token of an application", "JWT", `{"sub":"admin","aut":"APPLICATION","aud":"c","nbf":1,"azp":"c","scope":"default","iss":"https://apim:9443/oauth2/token","exp":9,"iat":1,"jti":"1"}`, verify.AccessToken},
	{"WSO2 ID token", "", `{"isk":"k","at_hash":"h","sub":"u","amr":["BasicAuthenticator"],"iss":"https://is:9443/oauth2/token","sid":"s","aud":"c","c_hash":"h","nbf":1,"azp":"c","org_id":"o","exp":9,"iat":1,"jti":"1"}`, verify.IDToken},
	{"WSO2 ID token alone", "", `{"sub":"u","amr":["BasicAuthenticator"],"iss":"https://is:9443/oauth2/token","nonce":"n","aud":"c","azp":"c","exp":9,"iat":1}`, verify.IDToken},
	{"WSO2 logout token", "", `{"sub":"u","aud":"c","iss":"https://is:9443/oauth2/token","exp":9,"iat":1,"jti":"1","sid":"s","events":{"http://schemas.openid.net/event/backchannel-logout":{}}}`, verify.SecurityEvent},

	{"PingFederate access token", "", `{"scope":["read"],"client_id_name":"c","iss":"https://pf","aud":"a","jti":"1","sub":"u","exp":9}`, verify.AccessToken},
	{"PingFederate ID token", "", `{"sub":"u","aud":"c","jti":"1","iss":"https://pf","iat":1,"exp":9,"auth_time":1,"pi.sri":"x"}`, verify.IDToken},

	{"ForgeRock access token", "JWT", `{"sub":"bob","cts":"OAUTH2_STATELESS_GRANT","auth_level":0,"auditTrackingId":"1","iss":"https://am/oauth2","tokenName":"access_token","token_type":"Bearer","authGrantId":"g","nonce":"n","aud":"c","nbf":1,"grant_type":"authorization_code","scope":["openid"],"auth_time":1,"realm":"/","exp":9,"iat":1,"expires_in":3600,"jti":"1"}`, verify.AccessToken},
	{"ForgeRock ID token", "JWT", `{"at_hash":"h","sub":"bob","auditTrackingId":"1","iss":"https://am/oauth2","tokenName":"id_token","aud":"c","c_hash":"h","acr":"0","s_hash":"h","azp":"c","auth_time":1,"realm":"/","exp":9,"tokenType":"JWTToken","iat":1}`, verify.IDToken},
	{"ForgeRock refresh token", "JWT", `{"sub":"bob","cts":"OAUTH2_STATELESS_GRANT","iss":"https://am/oauth2","tokenName":"refresh_token","token_type":"Bearer","aud":"c","scope":["openid"],"exp":9}`, verify.RefreshToken},

	{"Cognito access token", "", `{"sub":"u","iss":"https://cognito-idp.eu-west-1.amazonaws.com/p","client_id":"c","token_use":"access","scope":"read","auth_time":1,"exp":9,"username":"bob"}`, verify.AccessToken},
	{"Cognito ID token", "", `{"sub":"u","iss":"https://cognito-idp.eu-west-1.amazonaws.com/p","aud":"c","token_use":"id","auth_time":1,"exp":9,"cognito:username":"bob"}`, verify.IDToken},
	{"Hydra's answer about a refresh token", "", `{"active":true,"client_id":"c","scope":"offline","sub":"u","exp":9,"token_type":"Bearer","token_use":"refresh_token"}`, verify.RefreshToken},
	{"an introspection's short answer", "", `{"active":true,"username":"bob","sub":"u","exp":9,"auth_time":1,"token_type":"Bearer"}`, verify.Unknown},

	{"GitHub Actions", "JWT", `{"jti":"1","sub":"repo:acme/web:ref:refs/heads/main","aud":"a","ref":"refs/heads/main","repository":"acme/web","repository_owner":"acme","event_name":"push","iss":"https://token.actions.githubusercontent.com","nbf":1,"exp":9,"iat":1}`, verify.Unknown},
	{"Kubernetes service account", "", `{"aud":["a"],"exp":9,"iat":1,"iss":"https://k8s","jti":"1","kubernetes.io":{"namespace":"prod","serviceaccount":{"name":"web","uid":"1"}},"nbf":1,"sub":"system:serviceaccount:prod:web"}`, verify.Unknown},

	{"SPIFFE", "JOSE", `{"aud":["a"],"exp":9,"iat":1,"sub":"spiffe://example.org/ns/prod/web"}`, verify.Unknown},

	{"a client assertion", "", `{"iss":"c","sub":"c","aud":"https://as","jti":"1","exp":9}`, verify.ClientAssertion},
	{"a client assertion by its type", "client-authentication+jwt", `{"iss":"c","sub":"c"}`, verify.ClientAssertion},
	{"a request object", "", `{"iss":"c","aud":"https://as","client_id":"c","response_type":"code","redirect_uri":"https://c/cb","scope":"openid","nonce":"n","exp":9}`, verify.RequestObject},
	{"an authorization response", "", `{"iss":"https://as","aud":"c","exp":9,"code":"x","state":"s"}`, verify.AuthorizationResponse},
	{"an introspection response", "JWT", `{"iss":"https://as","aud":"c","iat":1,"exp":9,"token_introspection":{"active":true,"scope":"read"}}`, verify.IntrospectionResponse},
	{"a userinfo response", "JWT", `{"iss":"https://as","aud":"c","exp":9,"sub":"u","email":"b@x","email_verified":true}`, verify.IDToken},
	{"a software statement", "JWT", `{"iss":"https://directory","iat":1,"exp":9,"software_id":"s","client_name":"App","redirect_uris":["https://c/cb"],"scope":"read"}`, verify.SoftwareStatement},
	{"a security event", "secevent+jwt", `{"iss":"https://as","jti":"1","events":{"urn:x":{}}}`, verify.SecurityEvent},
	{"another type", "dpop+jwt", `{"htm":"GET","htu":"https://x","jti":"1","iat":1}`, verify.OtherKind},
	{"somebody's own claims of these names", "JWT", `{"iss":"https://as","sub":"u","exp":9,"typ":7,"token_use":["id"],"events":"none","scope":"read"}`, verify.AccessToken},
	{"somebody's own word", "JWT", `{"iss":"https://as","sub":"u","exp":9,"typ":"machine"}`, verify.Unknown},
}

// TestKindOfVendorsTokens checks that each vendor's kinds of JWT are recognized.
func TestKindOfVendorsTokens(t *testing.T) {
	t.Parallel()
	for _, tt := range vendorTokens {
		head := `{"alg":"ES256","typ":"` + tt.header + `"}`
		if tt.header == "" {
			head = `{"alg":"ES256"}`
		}
		token, err := verify.Parse(mint(t, verify.ES256, head, tt.payload))
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
			continue
		}
		assert.Equal(t, tt.want, token.Claims.Kind(), tt.name)
	}
}

func BenchmarkKind(b *testing.B) {
	token, err := verify.Parse(mint(b, verify.ES256, `{"alg":"ES256","typ":"JWT"}`, vendorTokens[0].payload))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if token.Claims.Kind() != verify.AccessToken {
			b.Fatal("another kind")
		}
	}
}
