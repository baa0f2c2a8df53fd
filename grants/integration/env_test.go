package integration

import (
	"cmp"
	"context"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/test/testutil/testkey"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testserver"
	"github.com/keyraft/keyraft/test/testutil/teststate"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/destination"
)

func TestMain(m *testing.M) { testnode.Main(m) }

const (
	phrase = "a long phrase of mine"
	api    = "https://api.example"
	orders = "https://orders.example"

	jwtBearer = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	exchange  = "urn:ietf:params:oauth:grant-type:token-exchange"
	access    = "urn:ietf:params:oauth:token-type:access_token"
	idToken   = "urn:ietf:params:oauth:token-type:id_token"
	plainJWT  = "urn:ietf:params:oauth:token-type:jwt"
)

// phraseHash returns the hash of phrase. It is computed once, because hashing is slow.
var phraseHash = sync.OnceValues(func() (string, error) {
	p, err := seal.NewPasswords(1, 1, testkey.PasswordCost)
	if err != nil {
		return "", err
	}
	return p.Hash(context.Background(), "default", phrase)
})

// testEnv is a node with the token pipeline, the user alice and an external issuer.
type testEnv struct {
	writeErr error // if set, every write fails with it

	*testnode.Node
	t          testing.TB
	svc        *testserver.Services
	secrets    map[string]string
	userID     string // the user that putUser changes; initially alice
	proof      string // DPoP header of the requests; "" for none
	idp        *idp
	fetched    func(url string) ([]byte, error)
	keysFailed atomic.Int64
	mu         sync.Mutex
	writes     []command.Command // all proposed commands
}

func newTestEnv(t testing.TB) *testEnv { return newTestEnvWithHook(t, func(command.Command) {}) }

// newTestEnvWithHook is like newTestEnv, but calls before ahead of each proposal.
func newTestEnvWithHook(t testing.TB, before func(command.Command)) *testEnv {
	t.Helper()
	w := &testEnv{t: t, userID: "u1", secrets: map[string]string{}, idp: newIDP(t, "https://idp.example")}
	w.Node = testnode.New(t, testnode.Options{Before: func(c command.Command) error {
		before(c)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.writes = append(w.writes, c)
		return w.writeErr
	}})
	w.svc = must(testserver.Assemble(w.Node, testserver.Config{
		RSAKeys: testkey.GenerateRSA, PasswordCost: testkey.PasswordCost,
		Now:        w.Now,
		Fetch:      func(_ context.Context, url string, _ int64) ([]byte, error) { return w.fetched(url) },
		UserPolicy: identity.Policy{Failures: 3},
		ConfigureGrants: func(c *grants.Config) {
			c.NTLM = w.acceptNTLM
			c.KeysFailed = func(string, error) { w.keysFailed.Add(1) }
			c.SAMLKeys = func(*state.View, string) ([]*rsa.PrivateKey, error) { return []*rsa.PrivateKey{samlKeys().Key}, nil }
		},
	}))(t)
	w.MustPropose(t, &command.PutSigningKey{Key: must(tokens.NewSigningKey(w.Ring, "default", "ES256"))(t)})
	w.putUser(func(*state.User) {})
	w.putTrustedIssuer(func(*state.TrustedIssuer) {})
	return w
}

// acceptNTLM accepts every message as a login of carol. test/api tests a real domain.
func (w *testEnv) acceptNTLM(ctx context.Context, v *state.View, _ *state.Client, _ string, message []byte) (*identity.TicketLogin, error) {
	user, err := w.svc.Users.ProvisionUser(ctx, v, carol())
	return &identity.TicketLogin{User: user, Kind: "ntlm challenge", ID: string(message), Until: w.Now().Unix() + 60}, err
}

func carol() *identity.ExternalUser {
	return &identity.ExternalUser{Tenant: "default", Store: "r1", ID: "carol", Username: testpeer.Realm + "/carol"}
}

// createRealm creates a Kerberos realm with the user carol. Later user changes apply to carol instead of
// alice.
func (w *testEnv) createRealm() *testpeer.Service {
	w.t.Helper()
	svc := testpeer.NewService(w.t, "HTTP/sts.example")
	secrets := destination.Secrets{Sealer: w.svc.Sealer.Seal, Opener: w.svc.Sealer.Open}
	sealed := must(secrets.Seal(w.FSM.View(), "keytab", destination.Set{"realm " + svc.Realm + " of the tenant default"}, svc.Keytab))(w.t)
	w.MustPropose(w.t, &command.PutKerberosRealm{
		Realm: &state.KerberosRealm{Tenant: "default", Name: svc.Realm, Id: carol().Store, Services: []string{svc.Name}, Keytab: sealed},
	})
	w.userID = must(w.svc.Users.ProvisionUser(w.t.Context(), w.FSM.View(), carol()))(w.t).GetId()
	w.putDefaultConsent("app")
	return svc
}

func must[T any](value T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

// putUser creates or updates the test user.
func (w *testEnv) putUser(change func(*state.User)) {
	w.t.Helper()
	old, err := teststate.Required(w.FSM.View().User("default", w.userID))
	u := &state.User{Tenant: "default", Id: "u1", Username: "alice", Key: "alice", Password: must(phraseHash())(w.t)}
	if err == nil {
		u = old
	}
	expect := u.GetGeneration()
	change(u)
	w.MustPropose(w.t, &command.PutUser{User: u, Expect: expect, RevokeUntil: w.Now().Unix() + 7200, EndLogins: u.GetDisabled()})
}

// putTrustedIssuer creates or updates the record of the external issuer.
func (w *testEnv) putTrustedIssuer(change func(*state.TrustedIssuer)) {
	w.t.Helper()
	i := &state.TrustedIssuer{Tenant: "default", Issuer: w.idp.issuer, Kind: "jwt", Jwks: w.idp.jwks(), MapToUser: true, TokenExchange: true}
	if old := w.FSM.View().TrustedIssuer("default", w.idp.issuer); old != nil {
		i = proto.CloneOf(old)
	}
	expect := i.GetGeneration()
	change(i)
	w.MustPropose(w.t, &command.PutTrustedIssuer{Issuer: i, Expect: expect})
}

// updateTenant changes the tenant's record.
func (w *testEnv) updateTenant(change func(*state.Tenant)) {
	w.t.Helper()
	old := w.FSM.View().Tenant("default")
	next := &state.Tenant{Id: "default", DisplayName: old.GetDisplayName(), Settings: old.GetSettings()}
	change(next)
	w.MustPropose(w.t, &command.PutTenant{Tenant: next, Expect: old.GetGeneration()})
}

// createClient registers a confidential client that needs no consent.
func (w *testEnv) createClient(id string, change func(*clients.Registration)) {
	w.t.Helper()
	r := &clients.Registration{
		ClientID: id, Scope: "openid offline_access read write", Resources: []string{api, orders},
		SkipConsent: true, IDTokenAlg: "ES256", RedirectURIs: []string{"https://app.example/cb"},
		GrantTypes: []string{
			"authorization_code", "refresh_token", "client_credentials", "password", jwtBearer, samlBearer,
			exchange, string(oauth.GrantDeviceCode), string(oauth.GrantCIBA), string(oauth.GrantKerberos), string(oauth.GrantNTLM),
		},
	}
	change(r)
	made := must(w.svc.Clients.Create(w.t.Context(), w.FSM.View(), "default", r))(w.t)
	w.secrets[id] = made.Secret()
}

// createPublicClient creates a client that has no secret, but all the grant types of one that has.
func (w *testEnv) createPublicClient(id string) {
	w.t.Helper()
	w.createClient(id, func(*clients.Registration) {})
	public := w.FSM.View().Client("default", id)
	public = proto.CloneOf(public)
	public.AuthMethod = string(oauth.AuthNone)
	w.MustPropose(w.t, &command.PutClient{Client: public, Expect: public.GetGeneration()})
}

// allowPassword lets the tenant's clients use the password grant, too.
func (w *testEnv) allowPassword() {
	w.t.Helper()
	w.updateTenant(func(t *state.Tenant) {
		t.Settings = &state.TenantSettings{GrantTypes: []string{"password"}}
		for _, g := range grants.SupportedTypes() {
			if g != oauth.GrantPassword {
				t.Settings.GrantTypes = append(t.Settings.GrantTypes, string(g))
			}
		}
	})
}

type form url.Values

func (f form) Get(name string) string   { return url.Values(f).Get(name) }
func (f form) All(name string) []string { return f[name] }

// requestToken sends a request to the token pipeline. pairs may repeat a parameter.
func (w *testEnv) requestToken(client, grant string, pairs ...string) (*grants.Response, error) {
	f := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		f.Add(pairs[i], pairs[i+1])
	}
	out := new(grants.Response)
	err := w.svc.Pipeline.Token(w.requestContext(), w.FSM.View(), &grants.Request{
		Credentials: clients.Request{Tenant: "default", Authorization: basicAuth(client, w.secrets[client])},
		GrantType:   grant, Scope: f.Get("scope"), Form: form(f), Proof: w.proof,
	}, out)
	return out, err
}

func basicAuth(id, secret string) []byte {
	return []byte("Basic " + base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(id)+":"+url.QueryEscape(secret))))
}

// expectClaims requires a successful response and returns the claims of its token.
func (w *testEnv) expectClaims(out *grants.Response, err error) map[string]any {
	w.t.Helper()
	require.NoError(w.t, err)
	return decodePayload(w.t, string(out.Token))
}

// expectError fails the test unless err has the given code.
func (w *testEnv) expectError(what string, out *grants.Response, err error, code oauth.Code) {
	w.t.Helper()
	assert.ErrorIs(w.t, err, code, what)
	if err == nil && out != nil {
		w.t.Errorf("%s: got a token of %v", what, decodePayload(w.t, string(out.Token)))
	}
}

func decodePayload(t testing.TB, token string) map[string]any {
	t.Helper()
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil // opaque
	}
	raw := must(base64.RawURLEncoding.DecodeString(parts[1]))(t)
	out := map[string]any{}
	require.NoError(t, json.Unmarshal(raw, &out))
	return out
}

// newCode returns a valid authorization code for alice and the client.
func (w *testEnv) newCode(client, scope string) string {
	w.t.Helper()
	v := w.FSM.View()
	c := v.Client("default", client)
	a := w.newAuthorization(client, scope)
	return must(grants.SealCode(w.svc.Sealer, v, &state.AuthorizationCode{
		Id: a.GetGrant(), ExpiresAt: w.Now().Unix() + 60, ClientCreatedAt: c.GetCreatedAt(), Epoch: v.Epoch(),
		Offline: true, RedirectUri: "https://app.example/cb",
		Authorization: a,
	}))(w.t)
}

// newAuthorization creates a session for alice and returns her authorization for the client.
func (w *testEnv) newAuthorization(client, scope string) *state.Authorization {
	w.t.Helper()
	user := must(teststate.Required(w.FSM.View().User("default", "u1")))(w.t)
	sid := tokens.NewGrantID()
	w.MustPropose(w.t, &command.PutSession{UserGeneration: user.GetGeneration(), Session: &state.Session{
		Tenant: "default", Id: sid, User: "u1", Secret: make([]byte, 32), AuthTime: w.Now().Unix(),
		Amr: []string{"pwd"}, ExpiresAt: w.Now().Unix() + 7200,
	}})
	return &state.Authorization{
		Tenant: "default", ClientId: client, User: "u1", Subject: "u1", Session: sid, Scope: scope,
		Grant: tokens.NewGrantID(), AuthTime: w.Now().Unix(),
		Acr: grants.ACRPassword, Amr: []string{"pwd"},
	}
}

// approvedDeviceCode returns a device code that alice has approved.
func (w *testEnv) approvedDeviceCode(client, scope string) string {
	w.t.Helper()
	c := w.FSM.View().Client("default", client)
	code := must(w.svc.Pending.StartDevice(w.t.Context(), w.FSM.View(), &state.DeviceRequest{
		Tenant: "default", ClientId: client, ClientGeneration: c.GetGeneration(), Scope: scope, ScopeGiven: true,
	}))(w.t)
	_, hash, err := w.svc.Pending.FindDevice(w.FSM.View(), "default", code)
	if err == nil {
		err = w.svc.Pending.DecideDevice(w.t.Context(), "default", hash, w.newAuthorization(client, scope))
	}
	require.NoError(w.t, err)
	return code
}

// approvedCIBARequest returns the ID of a CIBA request that alice has approved.
func (w *testEnv) approvedCIBARequest(client, scope string) string {
	w.t.Helper()
	c := w.FSM.View().Client("default", client)
	id := must(w.svc.Pending.StartBackchannel(w.t.Context(), w.FSM.View(), &state.BackchannelRequest{
		Tenant: "default", ClientId: client, ClientGeneration: c.GetGeneration(), Scope: scope, User: "u1",
	}, 300))(w.t)
	_, hash, err := w.svc.Pending.FindBackchannel(w.FSM.View(), "default", id)
	if err == nil {
		err = w.svc.Pending.DecideBackchannel(w.t.Context(), "default", "u1", hash, w.newAuthorization(client, scope))
	}
	require.NoError(w.t, err)
	return id
}

// login redeems a new authorization code for alice and returns the token response.
func (w *testEnv) login(client, scope string, pairs ...string) *grants.Response {
	w.t.Helper()
	return must(w.requestToken(client, "authorization_code",
		append([]string{"code", w.newCode(client, scope), "redirect_uri", "https://app.example/cb"}, pairs...)...))(w.t)
}

// requestExchange requests a token exchange for a Keyraft access token.
func (w *testEnv) requestExchange(client, token string, pairs ...string) (*grants.Response, error) {
	return w.requestToken(client, exchange, append([]string{"subject_token", token, "subject_token_type", access}, pairs...)...)
}

// useDPoPKey adds a DPoP proof for key to later requests. A nil key removes the proof.
func (w *testEnv) useDPoPKey(key *testproof.Key) {
	w.proof = ""
	if key != nil {
		claims := testproof.NewClaims("POST", testnode.Issuer+"/oauth2/token", w.Now().Unix())
		w.proof = key.SignProof(w.t,
			testproof.WithChanges(claims, map[string]any{"nonce": must(w.svc.DPoP.NewNonce(w.FSM.View(), "default"))(w.t)}))
	}
}

// idp is a fake external issuer.
type idp struct {
	issuer, kid string
	key         *testproof.Key
	t           testing.TB
}

func newIDP(t testing.TB, issuer string) *idp {
	t.Helper()
	return &idp{issuer, "k1", testproof.New(t), t}
}

func (p *idp) jwks() []byte { return p.key.JWKS(p.t, p.kid) }

// sign makes a JWT of a header and claims.
func (p *idp) sign(t testing.TB, header, claims map[string]any) string {
	t.Helper()
	return p.key.Sign(t, header, claims)
}

// assertionClaims returns valid assertion claims, overridden by pairs. A nil value removes a claim.
func (w *testEnv) assertionClaims(pairs ...any) map[string]any {
	now := w.Now().Unix()
	c := map[string]any{"iss": w.idp.issuer, "sub": "alice", "aud": testnode.Issuer, "iat": now, "exp": now + 300, "jti": tokens.NewGrantID()}
	for i := 0; i < len(pairs); i += 2 {
		delete(c, pairs[i].(string))
		if pairs[i+1] != nil {
			c[pairs[i].(string)] = pairs[i+1]
		}
	}
	return c
}

// signAssertion returns a signed assertion whose default claims are overridden by pairs.
func (w *testEnv) signAssertion(pairs ...any) string {
	return w.idp.sign(w.t, map[string]any{"alg": "ES256", "kid": w.idp.kid}, w.assertionClaims(pairs...))
}

// allowIDJAGs lets the client "app" get ID-JAGs for a server.
func (w *testEnv) allowIDJAGs(server string) {
	w.t.Helper()
	w.updateTenant(func(t *state.Tenant) {
		t.Settings = cmp.Or(proto.CloneOf(t.GetSettings()), &state.TenantSettings{})
		t.Settings.IdJag = true
	})
	w.MustPropose(w.t, &command.PutCrossAppRule{
		Rule: &state.CrossAppRule{Tenant: "default", Name: "chat", ClientId: "app", Audience: server, AllUsers: true},
	})
}
