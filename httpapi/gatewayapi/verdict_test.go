package gatewayapi_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tokens"
)

// validatorPair holds a node, a gateway that follows it, and the node's signing key.
type validatorPair struct {
	*testEnv
	node    *tokens.Introspector
	gateway *core.Gateway
	key     *ecdsa.PrivateKey
	kid     string
}

func newValidatorPair(t testing.TB) *validatorPair {
	t.Helper()
	j := &validatorPair{testEnv: newTestEnv(t)}

	row, err := tokens.NewSigningKey(j.ring, "default", "ES256")
	require.NoError(t, err)
	der, err := j.ring.Open("signing-key/7:default/ES256/"+row.GetId(), row.GetSealed())
	require.NoError(t, err)
	private, err := x509.ParsePKCS8PrivateKey(der)
	require.NoError(t, err)
	j.key = private.(*ecdsa.PrivateKey)
	j.kid = row.GetId()
	j.must(&command.PutSigningKey{Key: row})

	j.must(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "app", AuthMethod: "none"}})
	j.mustCreateTenant("acme")
	j.must(&command.PutClient{Client: &state.Client{Tenant: "acme", Id: "app", AuthMethod: "none"}})

	for kind, target := range map[string]string{
		"token": "gone", "subject": "mallory", "grant": "ended", "root": "cut", "application": "closed",
	} {
		j.must(&command.Revoke{
			Tenant: "default", TargetKind: kind, Target: target, IssuedBefore: time.Now().Unix() - 30, ExpiresAt: time.Now().Unix() + 7200,
		})
	}

	j.node, err = tokens.NewIntrospector(tokens.IntrospectorConfig{
		Signing: tokens.NewSigningKeys(j.ring), Shared: tokens.NewClusterKeys(j.ring), Now: time.Now,
	})
	require.NoError(t, err)
	j.startGateway(t)
	return j
}

// startGateway serves the node's gateway API, starts the gateway, and waits until it is synced.
func (j *validatorPair) startGateway(t testing.TB) {
	t.Helper()
	pollers, err := gatewayapi.NewPollers(gatewayapi.PollersConfig{
		View: j.View, Propose: j.Propose, Nodes: func() []string { return []string{"n1"} }, Ask: newFakeNetwork().callerFor("n1"),
	})
	require.NoError(t, err)
	routes, err := gatewayapi.Routes(gatewayapi.Deps{
		View: j.View, HeadMoved: j.HeadMoved, Shared: tokens.NewClusterKeys(j.ring),
		Signing: tokens.NewSigningKeys(j.ring), Pollers: pollers, Counts: newLeaderlessCounts(), Now: time.Now,
		Propose: j.Propose, TokensEnd: func(*state.View, string) int64 { return time.Now().Unix() + 3600 },
	})
	require.NoError(t, err)

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	testnode.Serve(t, ln, func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) },
		httpapi.Config{Routes: routes, View: j.View})

	credential := j.testEnv.mustCreateGateway("edge")
	head := j.fsm.View().Head()
	j.gateway, err = core.New(core.Config{
		Audience:   []string{"*"}, // introspection at a node does not check the audience
		Nodes:      []string{"http://" + ln.Addr().String()},
		Credential: func(context.Context) (string, error) { return credential, nil }, MaxStaleness: time.Hour,
	})
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { pollers.Run(ctx) })
	running.Go(func() {
		if err := j.gateway.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("the gateway: %v", err)
		}
	})
	t.Cleanup(func() { cancel(); running.Wait(); http.DefaultClient.CloseIdleConnections() })

	testwait.Until(t, "the gateway to catch up", func() bool { return j.gateway.IsFresh() && j.gateway.Status().Head >= head })
}

// sign signs an arbitrary header and payload with the node's key.
func (j *validatorPair) sign(t testing.TB, header, payload string) string {
	t.Helper()
	text := base64.RawURLEncoding.EncodeToString([]byte(header)) + "." + base64.RawURLEncoding.EncodeToString([]byte(payload))
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, j.key, sum[:])
	require.NoError(t, err)
	var raw [64]byte
	r.FillBytes(raw[:32])
	s.FillBytes(raw[32:])
	return text + "." + base64.RawURLEncoding.EncodeToString(raw[:])
}

func (j *validatorPair) header() string {
	return `{"typ":"at+jwt","alg":"ES256","kid":"` + j.kid + `"}`
}

func (j *validatorPair) payload() string {
	now := time.Now().Unix()
	return fmt.Sprintf(`{"iss":"%s","sub":"u1","aud":["a","b"],"exp":%d,"iat":%d,"nbf":%d,"jti":"t1","client_id":"app","scope":"x y","gid":"g1","root":"r1","app":"shop","ev":"1.0","act":{"sub":"z"}}`,
		issuer, now+3000, now-60, now-60)
}

// validateBoth reports whether the node and the gateway accept token. A key-bound token counts as valid,
// because only the gateway requires its proof here.
func (j *validatorPair) validateBoth(t testing.TB, token string) (node, gate bool, reason core.Reason) {
	t.Helper()
	answer, err := j.node.Introspect(j.fsm.View(), &tokens.Caller{}, token)
	require.NoError(t, err)
	_, err = j.gateway.Validate(t.Context(), core.Request{Token: token})
	if err != nil {
		reason = core.ReasonOf(err)
	}
	return answer.Active, err == nil || reason == core.Bound, reason
}

// assertAgreement checks that the node and the gateway agree on token, and returns their result. It tries
// twice, because the clock may tick between the two checks.
func (j *validatorPair) assertAgreement(t testing.TB, token string) bool {
	t.Helper()
	for range 2 {
		node, gate, reason := j.validateBoth(t, token)
		require.NotEqual(t, core.Internal, reason, token)
		require.NotEqual(t, core.NotSynced, reason)
		require.NotEqual(t, core.Stale, reason)
		if node == gate {
			return node
		}
		if !node && j.isExpectedMismatch(token) {
			return false
		}
	}
	node, _, reason := j.validateBoth(t, token)
	t.Errorf("the node says %v, the gateway %q: %s", node, reason, token)
	return node
}

// isExpectedMismatch reports whether the node may be stricter than the gateway for token. Only the node knows
// whether the client exists, and it allows no clock skew on expiry. Real nodes issue no tokens for unknown
// clients.
func (j *validatorPair) isExpectedMismatch(token string) bool {
	raw, err := base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
	var claims struct {
		Client string `json:"client_id"`
		Exp    int64  `json:"exp"`
	}
	if err != nil || json.Unmarshal(raw, &claims) != nil {
		return false
	}
	return claims.Client != "app" || claims.Exp <= time.Now().Unix()
}

// unusualValues holds edge-case values for claims.
var unusualValues = []string{
	`null`, `""`, `[]`, `{}`, `true`, `0`, `-1`, `1e20`, `1.5`, `9223372036854775807`, `9223372036854775808`,
	`"x"`, `["a"]`, `[null]`, `[["a"]]`, `["a","a"]`, `[1]`,
	`"` + issuer + `"`, `"` + issuer + `/"`, `"` + issuer + `/t/acme"`, `"` + issuer + `/t/nobody"`,
	`"https://STS.example"`, `"https://sts.example:443"`,
	`"gone"`, `"mallory"`, `"ended"`, `"cut"`, `"closed"`, `"1.0"`, `"1.99999"`, `"9.0"`, `"0.0"`, `"1"`,
	`"1.-1"`, `"at+jwt"`, `"application/at+jwt"`, `"AT+JWT"`, `"JWT"`, `"none"`, `"ES256"`, `"RS256"`, `"HS256"`,
	`{"jkt":"x"}`, `{"x5t#S256":"x"}`, `{"jkt":1}`, `{"other":"x"}`, "\"\xff\"", `"\ud800"`, `"a\u0000b"`, `["b64"]`,
}

// mutateJSON returns a JSON object with one random change.
func mutateJSON(random *mathrand.Rand, object string) string {
	inner := strings.TrimSuffix(strings.TrimPrefix(object, "{"), "}")
	members := slices.Collect(strings.SplitSeq(strings.ReplaceAll(inner, `["a","b"]`, `["a"]`), ","))
	at := random.IntN(len(members))
	name, _, _ := strings.Cut(members[at], ":")
	switch random.IntN(8) {
	case 0:
		members = slices.Delete(members, at, at+1)
	case 1:
		members = append(members, members[at])
	case 2:
		members[at] = strings.ToUpper(name) + members[at][len(name):]
	case 3:
		members = append(members, strings.ToUpper(name)+":"+unusualValues[random.IntN(len(unusualValues))])
	case 4:
		members = append(members,
			[]string{`"cnf"`, `"crit"`, `"b64"`, `"jku"`, `"new"`, `"nbf"`}[random.IntN(6)]+":"+unusualValues[random.IntN(len(unusualValues))])
	default:
		members[at] = name + ":" + unusualValues[random.IntN(len(unusualValues))]
	}
	return "{" + strings.Join(members, ",") + "}"
}

// mutateBytes returns text with a few random byte changes.
func mutateBytes(random *mathrand.Rand, text string) string {
	const alphabet = "ABZabz019-_.=+/ \n\r\t{}[]\",:\\\x00\xff"
	for range 1 + random.IntN(3) {
		at, b := random.IntN(len(text)), alphabet[random.IntN(len(alphabet))]
		switch random.IntN(3) {
		case 0:
			text = text[:at] + string(rune(b)) + text[at:]
		case 1:
			text = text[:at] + text[at+1:]
		default:
			text = text[:at] + string([]byte{b}) + text[at+1:]
		}
	}
	return text
}

// TestTheNodeAndTheGatewayAgree checks that introspection and the gateway agree on 5,000 mutated tokens.
// Tokens are mutated either after signing, or before signing with the node's key.
func TestTheNodeAndTheGatewayAgree(t *testing.T) {
	t.Parallel()
	j := newValidatorPair(t)
	good := j.sign(t, j.header(), j.payload())
	require.True(t, j.assertAgreement(t, good), "a good token is refused by both")

	random := mathrand.New(mathrand.NewPCG(28, 28))
	active := 0
	for i := range 5000 {
		var token string
		switch i % 5 {
		case 0:
			token = mutateBytes(random, good)
		case 1:
			token = j.sign(t, mutateBytes(random, j.header()), j.payload())
		case 2:
			token = j.sign(t, j.header(), mutateBytes(random, j.payload()))
		case 3:
			token = j.sign(t, mutateJSON(random, j.header()), j.payload())
		default:
			token = j.sign(t, j.header(), mutateJSON(random, j.payload()))
		}
		if j.assertAgreement(t, token) {
			active++
		}
	}

	assert.GreaterOrEqual(t, active, 100)
	assert.LessOrEqual(t, active, 4900)
}

// TestATenantWithoutKeysStopsNoGateway checks that a gateway tolerates a new tenant whose first keys do not
// exist yet.
func TestATenantWithoutKeysStopsNoGateway(t *testing.T) {
	t.Parallel()
	j := newValidatorPair(t) // acme has no keys, and the gateway is synced
	n := startServer(j.testEnv, options{})
	for _, tenant := range []string{"default", "acme"} {
		listed := strings.Contains(string(n.get(adminToken, "/gateway/v1/jwks").body), `"tenant":"`+tenant+`"`)
		assert.Equal(t, tenant == "default", listed, "%s is listed", tenant)
	}
}

// FuzzVerdicts checks that the node and the gateway agree on fuzzed headers and payloads.
func FuzzVerdicts(f *testing.F) {
	j := newValidatorPair(f)
	f.Add(j.header(), j.payload(), true)
	f.Add(`{"alg":"none"}`, `{}`, false)
	random := mathrand.New(mathrand.NewPCG(1, 1))
	for range 50 {
		f.Add(mutateJSON(random, j.header()), mutateJSON(random, j.payload()), true)
	}
	f.Fuzz(func(t *testing.T, header, payload string, signed bool) {
		token := j.sign(t, header, payload)
		if !signed {
			token = header + "." + payload + token[strings.LastIndexByte(token, '.'):]
		}
		j.assertAgreement(t, token)
	})
}
