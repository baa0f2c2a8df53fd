package keymanagers

import (
	"encoding/base64"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// habit is a token in the form that a server gives it, and what a key manager of the type oidc makes of it at the time 1000.
type habit struct {
	name        string
	settings    Reading
	typ         string // of the JWT's header
	jwt, answer string // the JWT's payload, the introspection response, or both
	want        outcome
}

type outcome struct {
	Reason        core.Reason
	Client, Scope string
	IsUser        bool
	IssuedAt      int64
	// HasRecipient means that only an API with the token's audience takes it.
	HasRecipient bool
}

var (
	anySubject   = Reading{UserMarks: []string{"sub"}}
	hydra        = Reading{UserMarks: []string{"sub"}, ScopeClaims: []string{"scp"}}
	lemonLDAP    = Reading{UserMarks: []string{"sub"}, DefaultAudience: []string{"https://orders.example"}, FixedTokenLifetime: 600}
	inAudience   = Reading{ClientClaims: []string{"aud"}}
	wrongType    = outcome{Reason: core.WrongType}
	malformed    = outcome{Reason: core.Malformed}
	livesTooLong = outcome{Reason: core.LifetimeExceeded}
)

const (
	hydraUser     = `{"aud":[],"client_id":"shop","exp":1500,"ext":{},"iat":900,"jti":"1","nbf":900,"scp":["read"],"sub":"erin"}`
	lemonLDAPUser = `{"active":true,"client_id":"shop","exp":1500,"scope":"openid read","sub":"erin"}`
	mitreUser     = `{"sub":"erin","azp":"shop","exp":1500,"iat":900,"jti":"1"}`
	uaaIDToken    = `{"sub":"7f","aud":["shop"],"azp":"shop","client_id":"shop","cid":"shop","scope":["openid"],"grant_type":"password",
		"user_name":"erin","auth_time":900,"exp":1500,"iat":900}`
	doorkeeper = `{"active":true,"scope":"read","client_id":"shop","token_type":"Bearer","exp":1500,"iat":900`
	springUser = `{"sub":"erin","aud":"shop","nbf":900,"scope":["openid"],"exp":1500,"iat":900,"jti":"1"}`
)

var habits = []habit{
	{
		name: "Ory Hydra 2.3.0: a user's JWT has no claim of her login", jwt: hydraUser,
		want: outcome{Client: "shop", IssuedAt: 900},
	},
	{
		name: "Ory Hydra 2.3.0: a subject that is not the client is a user", settings: hydra, jwt: hydraUser,
		want: outcome{Client: "shop", Scope: "read", IsUser: true, IssuedAt: 900},
	},
	{
		name: "Ory Hydra 2.3.0: a machine's subject is its client", settings: hydra,
		jwt:  `{"aud":[],"client_id":"shop","exp":1500,"iat":900,"scp":[],"sub":"shop"}`,
		want: outcome{Client: "shop", IssuedAt: 900},
	},
	{
		name: "Ory Hydra 2.3.0: introspection calls scp scope", settings: hydra,
		answer: `{"active":true,"scope":"read","client_id":"shop","sub":"erin","exp":1500,"iat":900,"aud":[],"token_use":"access_token"}`,
		want:   outcome{Client: "shop", Scope: "read", IsUser: true, IssuedAt: 900},
	},
	{
		name: "Ory Hydra 2.3.0: a refresh token is active", settings: hydra, want: wrongType,
		answer: `{"active":true,"scope":"read","client_id":"shop","sub":"erin","token_type":"Bearer","token_use":"refresh_token"}`,
	},
	{
		name: "MITREid Connect 1.3.4: the JWT has no scope", settings: anySubject, jwt: mitreUser,
		want: outcome{Client: "shop", IsUser: true, IssuedAt: 900},
	},
	{
		name: "MITREid Connect 1.3.4: introspection has the scope, and only the JWT has iat", settings: anySubject, jwt: mitreUser,
		answer: `{"active":true,"scope":"read","exp":1500,"sub":"90342.ASDF","user_id":"erin","client_id":"shop","token_type":"Bearer"}`,
		want:   outcome{Client: "shop", Scope: "read", IsUser: true, IssuedAt: 900},
	},
	{
		name: "LemonLDAP::NG 2.16.1: introspection has neither iat nor aud", answer: lemonLDAPUser,
		want: outcome{Client: "shop", Scope: "openid read"},
	},
	{
		name: "LemonLDAP::NG 2.16.1: the record supplies both", settings: lemonLDAP, answer: lemonLDAPUser,
		want: outcome{Client: "shop", Scope: "openid read", IsUser: true, IssuedAt: 900, HasRecipient: true},
	},
	{
		name: "LemonLDAP::NG 2.16.1: a client has a longer lifetime than the record says", settings: lemonLDAP, want: livesTooLong,
		answer: `{"active":true,"client_id":"shop","exp":4600,"scope":"read","sub":"shop"}`,
	},
	{
		name: "a token has neither iat nor exp", settings: lemonLDAP, want: livesTooLong,
		answer: `{"active":true,"client_id":"shop","scope":"read"}`,
	},
	{
		name: "a token's own iat counts, but a vendor's default is no audience", settings: lemonLDAP,
		answer: `{"client_id":"shop","aud":"account","iat":5,"exp":4600}`, want: outcome{Client: "shop", IssuedAt: 5, HasRecipient: true},
	},
	{
		name: "Doorkeeper 5.5.0: the response never names a user", settings: anySubject, answer: doorkeeper + "}",
		want: outcome{Client: "shop", Scope: "read", IssuedAt: 900},
	},
	{
		name:     "Doorkeeper 5.5.0: only a member that its administrator adds tells a refresh token apart",
		settings: Reading{AccessTokenMarks: []string{"is_access=true"}}, answer: doorkeeper + `,"is_access":false}`, want: wrongType,
	},
	{
		name:     "Doorkeeper 5.5.0: an access token with that member",
		settings: Reading{AccessTokenMarks: []string{"is_access=true"}}, answer: doorkeeper + `,"is_access":true}`,
		want: outcome{Client: "shop", Scope: "read", IssuedAt: 900},
	},
	{name: "Cloud Foundry UAA 4.30.0: the ID token has a scope and a client", typ: "JWT", jwt: uaaIDToken, want: wrongType},
	{
		name: "Cloud Foundry UAA 4.30.0: the ID token is active", typ: "JWT", jwt: uaaIDToken, want: wrongType,
		answer: `{"active":true,"client_id":"shop","scope":["openid"],"sub":"7f"}`,
	},
	{
		name: "Cloud Foundry UAA 4.30.0: aud has the prefix of each scope", typ: "JWT",
		jwt:  `{"sub":"7f","aud":["shop","openid"],"azp":"shop","client_id":"shop","scope":["openid"],"auth_time":900,"exp":1500,"iat":900}`,
		want: outcome{Client: "shop", Scope: "openid", IsUser: true, IssuedAt: 900},
	},
	{
		name: "league/oauth2-server, by its source: a machine's sub is empty", settings: Reading{
			ClientClaims: []string{"aud"}, ScopeClaims: []string{"scopes"}, UserMarks: []string{"sub"},
		},
		jwt:  `{"aud":"3","jti":"1","iat":900.5,"nbf":900.5,"exp":1500.5,"sub":"","scopes":["read"]}`,
		want: outcome{Client: "3", Scope: "read", IssuedAt: 900},
	},
	{
		name: "Spring Authorization Server 7.2.0: nothing says that aud is the client", want: malformed,
		jwt: `{"sub":"shop","aud":"shop","scope":["read"],"exp":1500,"iat":900}`,
	},
	{
		name: "Spring Authorization Server 7.2.0: a machine's token without a scope", settings: inAudience,
		jwt: `{"sub":"shop","aud":"shop","exp":1500,"iat":900}`, want: outcome{Client: "shop", IssuedAt: 900},
	},
	{name: "Spring Authorization Server 7.2.0: a token for openid alone", settings: inAudience, jwt: springUser, want: wrongType},
	{
		name: "Spring Authorization Server 7.2.0: only its access tokens have a scope", jwt: springUser,
		settings: Reading{ClientClaims: []string{"aud"}, AccessTokenMarks: []string{"scope"}},
		want:     outcome{Client: "shop", Scope: "openid", IssuedAt: 900},
	},
	{
		name: "Spring Authorization Server 7.2.0: a refresh token is active", want: wrongType,
		answer: `{"active":true,"client_id":"shop","iat":900,"exp":1500}`,
	},
	{
		name: "WSO2, by its source: a token never expires", want: livesTooLong,
		answer: `{"active":true,"client_id":"shop","scope":"read","iat":900,"exp":9223372036854775}`,
	},
	{name: "a JWT never expires", jwt: `{"client_id":"shop","scope":"read","iat":900,"exp":9223372036854775}`, want: livesTooLong},
	{name: "a date is text", answer: `{"active":true,"client_id":"shop","scope":"read","exp":"soon"}`, want: malformed},
	{name: "a response names no client", answer: `{"active":true,"sub":"erin","scope":"read"}`, want: malformed},
	{name: "an active JWT says that it is an ID token", jwt: `{"typ":"ID"}`, answer: `{"client_id":"shop","scope":"read"}`, want: wrongType},
	{name: "an active JWT grants nothing", jwt: `{"aud":"shop","auth_time":1}`, answer: `{"client_id":"shop","sub":"erin"}`, want: wrongType},
	{
		name: "an active JWT has a type of its vendor", typ: "application/okta-internal-at+jwt", jwt: `{"cid":"shop"}`,
		answer: `{"client_id":"shop","token_type":"Bearer"}`, want: outcome{Client: "shop"},
	},
	{
		name: "only the JWT shows that it is a client's own", jwt: `{"grant_type":"client_credentials"}`,
		answer: `{"client_id":"shop","sub":"7","auth_time":900}`, want: outcome{Client: "shop"},
	},
}

func (h habit) read(t *testing.T) (*verify.Claims, error) {
	m := &state.KeyManager{Name: "other", Type: "oidc"}
	SetReading(m, h.settings)
	form, token := gatewayform.Manager(m, nil, nil), "opaque"
	rules := form.BuildRules()

	if encode := base64.RawURLEncoding.EncodeToString; h.jwt != "" {
		header := map[string]string{"alg": "RS256"}
		if h.typ != "" {
			header["typ"] = h.typ
		}
		text, _ := json.Marshal(header)
		token = encode(text) + "." + encode([]byte(h.jwt)) + ".c2ln"
	}

	if h.answer != "" {
		var response map[string]any
		require.NoError(t, json.Unmarshal([]byte(h.answer), &response))
		claims, _, err := readResponse(rules.Claims, response, token)
		if err != nil {
			assert.True(t, IsRefusal(err), "it is no outage: %v", err)
			return nil, err
		}
		return claims, rules.Lifetime.Check(claims, 1000)
	}

	jwt, err := verify.Parse(token)
	require.NoError(t, err)
	if _, err := rules.Claims.ReadAccessToken(&jwt.Claims); err != nil {
		return nil, err
	}
	return &jwt.Claims, rules.Lifetime.Check(&jwt.Claims, 1000)
}

func TestTokensAreReadAsTheRecordSays(t *testing.T) {
	t.Parallel()
	for _, h := range habits {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			c, err := h.read(t)
			if err != nil {
				assert.Equal(t, h.want, outcome{Reason: core.ReasonOfCheck(err)}, "%v", err)
				return
			}
			assert.Equal(t, h.want, outcome{
				Client: c.ClientID, Scope: c.Scope, IsUser: c.ForUser, IssuedAt: c.IssuedAt, HasRecipient: match.NamesRecipient(c.Audience, c.ClientID),
			})
		})
	}
}

func TestOnlyAccessTokensPassAmongAServersJWTs(t *testing.T) {
	t.Parallel()
	const access, client = `"azp":"web","scp":["read"]`, `"azp":"shop"`

	for _, tt := range []struct {
		name, typ, claims string
		isAccessToken     bool
	}{
		{"Keycloak's access token may have a nonce", "JWT", access + `,"typ":"Bearer","nonce":"n"`, true},
		{"a scope does not outweigh the word ID", "JWT", access + `,"typ":"ID"`, false},
		{"nor the word Refresh", "JWT", access + `,"typ":"Refresh"`, false},
		{"nor the word Logout", "JWT", access + `,"typ":"Logout"`, false},
		{"nor the header of a logout token", "logout+jwt", access, false},
		{"nor the parameters of a request object", "JWT", access + `,"response_type":"code","client_id":"web"`, false},
		{"the header may say that it is an access token", "at+jwt", access + `,"client_id":"web"`, true},
		{"Keycloak's links in mails have tokens of their own", "JWT", client + `,"typ":"reset-credentials"`, false},
		{"only an ID token has a hash", "JWT", `"at_hash":"x"`, false},
		{"a nonce without a scope makes an ID token", "JWT", client + `,"nonce":"n"`, false},
		{"so does Auth0's nickname", "JWT", `"nickname":"bob","sid":"s"`, false},
		{"so does a profile without a client", "JWT", `"email":"a@b.c","name":"x"`, false},
		{"so does a login that is addressed to its client", "JWT", client + `,"aud":"shop","auth_time":1,"sid":"s"`, false},
		{"it may name that client in client_id", "JWT", `"aud":["x","c"],"client_id":"c","nonce":"n"`, false},
		{"a user's token for somebody else needs no scope", "JWT", client + `,"aud":"account","auth_time":1`, true},
		{"nor does a machine's token", "JWT", client + `,"gty":"client-credentials"`, true},
	} {
		_, err := habit{typ: tt.typ, jwt: `{"iss":"https://corp.example","sub":"bob","iat":900,"exp":1500,` + tt.claims + `}`}.read(t)
		if tt.isAccessToken {
			assert.NoError(t, err, tt.name)
		} else if assert.Error(t, err, tt.name) {
			assert.Equal(t, core.WrongType, core.ReasonOfCheck(err), tt.name)
		}
	}
}
