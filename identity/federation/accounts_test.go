package federation

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/net/outbound"
)

// parseClaims reads the members of a JSON object about the subject s1.
func parseClaims(t *testing.T, members string) (claims map[string]json.RawMessage) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(`{"sub":"s1",`+members+`}`), &claims))
	return claims
}

// userOf returns what a login with these claims says about its user. The provider is called corp.
func userOf(t *testing.T, p *state.IdentityProvider, claims map[string]json.RawMessage) *identity.ExternalUser {
	t.Helper()
	p.Name, p.Kind = "corp", cmp.Or(p.GetKind(), KindOIDC)
	broker := new(Broker)
	login, err := broker.newExternalLogin(p, &loginState{}, claims)
	require.NoError(t, err)
	return broker.mapUser(login)
}

func mapping(remote, local string) []*state.ClaimMapping {
	return []*state.ClaimMapping{{Remote: remote, Local: local}}
}

const (
	unmarkedAddress = `"email":"ann@corp.example"`
	verifiedAddress = unmarkedAddress + `,"email_verified":true`
)

func TestWhenAProvidersAddressCountsAsVerified(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		provider *state.IdentityProvider
		claims   string
		want     bool
	}{
		{"the provider says so", &state.IdentityProvider{}, verifiedAddress, true},
		{"it says so in a text", &state.IdentityProvider{}, unmarkedAddress + `,"email_verified":"true"`, true},
		{"it says no", &state.IdentityProvider{}, unmarkedAddress + `,"email_verified":false`, false},
		{"it says nothing", &state.IdentityProvider{}, unmarkedAddress, false},
		{"trust_email replaces its word", &state.IdentityProvider{TrustEmail: true}, unmarkedAddress, true},
		{"there is no address to trust", &state.IdentityProvider{TrustEmail: true}, `"email_verified":true`, false},
		{"an attribute of SAML proves nothing", &state.IdentityProvider{Kind: KindSAML}, verifiedAddress, false},
		{"the flag does not cover an alias of the claim", &state.IdentityProvider{}, `"mail":"eve@corp.example","email_verified":true`, false},
		{"the flag does not cover a mapped claim", &state.IdentityProvider{ClaimMapping: mapping("other", "email")},
			verifiedAddress + `,"other":"eve@corp.example"`, false},
	} {
		assert.Equal(t, tt.want, userOf(t, tt.provider, parseClaims(t, tt.claims)).EmailVerified, tt.name)
	}
}

func TestTheFlagOfAnAddressCountsOnlyInItsOwnDocument(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, idToken, userinfo string
		want                    bool
	}{
		{"userinfo has both", `"name":"Ann"`, verifiedAddress, true},
		{"userinfo vouches for the same address", unmarkedAddress, verifiedAddress, true},
		{"the ID token has the flag, and userinfo the address", `"email_verified":true`, unmarkedAddress, false},
		{"the ID token has the flag, and userinfo denies it", `"email_verified":true`, unmarkedAddress + `,"email_verified":false`, false},
		{"userinfo vouches for another address", unmarkedAddress, `"email":"eve@corp.example","email_verified":true`, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, _ = w.Write([]byte(`{"sub":"s1",` + tt.userinfo + `}`))
			}))
			defer server.Close()
			broker := &Broker{cfg: Config{Outbound: outbound.New(outbound.Config{Loopback: true})}}
			provider, claims := &state.IdentityProvider{}, parseClaims(t, tt.idToken)
			require.NoError(t, broker.mergeUserinfo(t.Context(), provider, &discovery{Userinfo: server.URL}, "token", claims))
			user := userOf(t, provider, claims)
			assert.Equal(t, "ann@corp.example", user.Email)
			assert.Equal(t, tt.want, user.EmailVerified)
		})
	}
}

func TestTheNameOfAProvidersUser(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name         string
		provider     *state.IdentityProvider
		claims, want string
	}{
		{"her own name comes first", &state.IdentityProvider{}, `"preferred_username":"ann",` + verifiedAddress, "corp/ann"},
		{"her verified address comes next", &state.IdentityProvider{}, verifiedAddress, "corp/ann@corp.example"},
		{"her subject comes before an unverified address", &state.IdentityProvider{}, unmarkedAddress, "corp/s1"},
		{"an invalid name is passed over", &state.IdentityProvider{}, `"preferred_username":"a\nb"`, "corp/s1"},
		{"a name of X.500 is understood", &state.IdentityProvider{Kind: KindSAML}, `"urn:oid:0.9.2342.19200300.100.1.1":"ann"`, "corp/ann"},
		{"username_claim chooses the claim", &state.IdentityProvider{UsernameClaim: "upn"}, `"upn":"lee","preferred_username":"ann"`, "corp/lee"},
		{"username_claim takes no unverified address", &state.IdentityProvider{UsernameClaim: "email"}, unmarkedAddress, "corp/s1"},
		{"nor does a mapping", &state.IdentityProvider{ClaimMapping: mapping("email", "preferred_username")}, unmarkedAddress, "corp/s1"},
	} {
		assert.Equal(t, tt.want, userOf(t, tt.provider, parseClaims(t, tt.claims)).Username, tt.name)
	}
}

func TestTheRolesOfAProvidersUser(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, claim string
		mapping     []*state.ClaimMapping
		claims      string
		want        []string
	}{
		{"without roles_claim she has none", "", nil, `"roles":["clerk"]`, nil},
		{"without a mapping the names count, except admin", "roles", nil, `"roles":["clerk","admin"]`, []string{"clerk"}},
		{"with a mapping only its roles count", "roles", mapping("ops", "admin"), `"roles":["clerk","ops"]`, []string{"admin"}},
		{"a mapping needs the exact name", "roles", mapping("ops", "admin"), `"roles":["Ops","ops,x"]`, nil},
		{"the claim may be nested", "realm_access.roles", nil, `"realm_access":{"roles":["clerk"]}`, []string{"clerk"}},
		{"a text is split at commas", "roles", nil, `"roles":"clerk,head"`, []string{"clerk", "head"}},
		{"a verified address may give a role", "email", mapping("ann@corp.example", "head"), verifiedAddress, []string{"head"}},
		{"an unverified address gives none", "email", mapping("ann@corp.example", "head"), unmarkedAddress, nil},
	} {
		provider := &state.IdentityProvider{RolesClaim: tt.claim, RoleMapping: tt.mapping}
		assert.Equal(t, tt.want, userOf(t, provider, parseClaims(t, tt.claims)).Roles, tt.name)
	}
}
