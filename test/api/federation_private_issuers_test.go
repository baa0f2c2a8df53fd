package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/test/testutil/testproof"
)

const (
	trustedIssuers = "/admin/v1/trusted-issuers"
	clusterIssuer  = "https://kubernetes.default.svc.cluster.local"
	readerToken    = "token-of-the-key-reader"
)

// privateIssuer has its own CA, and answers only to readerToken.
type privateIssuer struct {
	*httptest.Server
	ca       string
	key      *testproof.Key
	requests atomic.Int64
	isDown   atomic.Bool // it keeps its port, which the issuer of another test could get otherwise
}

func startPrivateIssuer(t *testing.T, key *testproof.Key) *privateIssuer {
	p := &privateIssuer{key: key}
	p.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.requests.Add(1)
		switch {
		case p.isDown.Load():
			panic(http.ErrAbortHandler)
		case r.Header.Get("Authorization") != "Bearer "+readerToken:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/keys":
			w.Write(key.JWKS(t, "k1"))
		case strings.HasPrefix(r.URL.Path, "/away"):
			fmt.Fprintf(w, `{"issuer":"https://%s/away","jwks_uri":"https://other.example/keys"}`, r.Host)
		default:
			fmt.Fprintf(w, `{"issuer":"https://%s","jwks_uri":"https://%[1]s/keys"}`, r.Host)
		}
	}))
	t.Cleanup(p.Close)
	p.ca = issuers.FormatPEM([][]byte{p.Certificate().Raw})
	return p
}

func (p *privateIssuer) record(name string) map[string]any {
	return map[string]any{
		"name": name, "issuer": clusterIssuer, "jwks_uri": p.URL + "/keys", "ca_certificates": p.ca, "bearer_token": readerToken,
	}
}

// trustCluster creates a record and a client of the same name, and returns the record's path.
func (s *fixture) trustCluster(record map[string]any) string {
	s.create("clients", map[string]any{
		"client_id": record["name"], "token_endpoint_auth_method": "workload_jwt",
		"grant_types": []oauth.GrantType{oauth.GrantJWTBearer, oauth.GrantTokenExchange, oauth.GrantClientCredentials},
	})
	record["client_id"], record["token_exchange"] = record["name"], true
	return s.Expect(201, "POST", trustedIssuers, record).Header.Get("Location")
}

func (s *fixture) podJWT(key *testproof.Key) string {
	return signAsOthersDo(s.t, key, map[string]any{"iss": clusterIssuer, "sub": "pod", "aud": s.issuer})
}

func (s *fixture) presentPodJWT(status int, jwt string) Response {
	s.t.Helper()
	return s.As("").Await(status, "POST", "/oauth2/token", url.Values{"grant_type": {string(oauth.GrantJWTBearer)}, "assertion": {jwt}})
}

func issuedClaims(t *testing.T, answer Response) verify.Claims {
	token, err := verify.Parse(answer.Field("access_token"))
	require.NoError(t, err)
	return token.Claims
}

func TestAnIssuersTokenGoesOnlyWhereItWasSavedFor(t *testing.T) {
	t.Parallel()
	s, east, thief := newFixture(t), startPrivateIssuer(t, testproof.New(t)), startPrivateIssuer(t, testproof.New(t))
	at := s.trustCluster(east.record("east"))
	for _, change := range []map[string]any{
		{"jwks_uri": thief.URL + "/keys"}, {"jwks_uri": east.URL + "/api/v1/secrets"}, {"jwks_uri": nil}, {"issuer": thief.URL},
		{"ca_certificates": nil}, {"ca_certificates": "junk"}, {"bearer_token": "a\r\nX: y"},
	} {
		s.Expect(400, "PATCH", at, change)
	}
	assert.Zero(t, thief.requests.Load()+east.requests.Load())
	stored := s.Expect(200, "PUT", at, s.Expect(200, "GET", at, nil).Body)
	assert.NotContains(t, stored.Body+s.Expect(200, "GET", "/admin/v1/audit", nil).Body, readerToken)
	s.presentPodJWT(200, s.podJWT(east.key))
	assert.NotContains(t, s.runCheck(at), `"ok":false`)

	s.Expect(200, "PATCH", at, `{"bearer_token":null}`)
	assert.Contains(t, s.runCheck(at), "403")
	s.presentPodJWT(503, s.podJWT(east.key))
	s.Expect(200, "PATCH", at, map[string]any{"bearer_token": readerToken, "ca_certificates": nil})
	assert.Contains(t, s.runCheck(at), "known authority")
	s.presentPodJWT(503, s.podJWT(east.key))
}

func TestTheAuditLogShowsThatAnIssuersTokenWasReplaced(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	at := s.trustCluster(startPrivateIssuer(t, testproof.New(t)).record("east"))
	const mark = `"bearer_token":"replaced"`
	s.Expect(200, "PATCH", at, `{"token_exchange":false}`)
	assert.NotContains(t, s.Expect(200, "GET", "/admin/v1/audit", nil).Body, mark)
	s.Expect(200, "PATCH", at, `{"bearer_token":"the-second-token"}`)
	log := s.Expect(200, "GET", "/admin/v1/audit", nil).Body
	assert.Contains(t, log, mark)
	assert.NotContains(t, log, "the-second-token")
}

func TestDiscoveryDoesNotChooseAnotherServerForAToken(t *testing.T) {
	t.Parallel()
	s, east := newFixture(t), startPrivateIssuer(t, testproof.New(t))
	record := map[string]any{"issuer": east.URL, "ca_certificates": east.ca, "bearer_token": readerToken}
	assert.Equal(t, east.URL+"/keys", s.create("trusted-issuers", record)["jwks_uri"])
	record["issuer"] = east.URL + "/away"
	assert.Contains(t, s.Expect(400, "POST", trustedIssuers, record).Body, "another server")
}

func TestATokenFileNeedsTheOperatorsPermission(t *testing.T) {
	t.Parallel()
	east, dir := startPrivateIssuer(t, testproof.New(t)), t.TempDir()
	token, ca := filepath.Join(dir, "token"), filepath.Join(dir, "ca")
	require.NoError(t, os.WriteFile(token, []byte("expired"), 0o600))
	require.NoError(t, os.WriteFile(ca, []byte(east.ca), 0o600))
	permission := fmt.Sprintf("default %s %s/keys %s", token, east.URL, ca)
	s := newFixtureWith(t, map[string]string{"dev": "true", "issuer-token-files": permission}, http.DefaultClient)
	s.createAcme()
	record := map[string]any{"name": "east", "issuer": clusterIssuer, "jwks_uri": east.URL + "/keys", "bearer_token_file": token}
	assert.Contains(t, s.Await(400, "POST", "/t/acme"+trustedIssuers, record).Body, "issuer_token_files")
	at := s.trustCluster(record)
	for _, change := range []map[string]any{{"bearer_token_file": ca}, {"jwks_uri": east.URL + "/keys/../x"}, {"ca_certificates": east.ca}} {
		assert.Contains(t, s.Expect(400, "PATCH", at, change).Body, "issuer_token_files")
	}
	assert.Contains(t, s.runCheck(at), "403")
	require.NoError(t, os.WriteFile(token, []byte(readerToken+"\n"), 0o600))
	s.presentPodJWT(200, s.podJWT(east.key))
}

func TestClustersWithOneIssuerNameStayApart(t *testing.T) {
	t.Parallel()
	s, east, west := newFixture(t), startPrivateIssuer(t, testproof.New(t)), startPrivateIssuer(t, testproof.New(t))
	down := startPrivateIssuer(t, testproof.New(t))
	down.isDown.Store(true)
	eastAt, westAt, downAt := s.trustCluster(east.record("east")), s.trustCluster(west.record("west")), s.trustCluster(down.record("down"))
	ofEast, ofWest := s.presentPodJWT(200, s.podJWT(east.key)), s.presentPodJWT(200, s.podJWT(west.key))
	assert.Equal(t, "pod", issuedClaims(t, ofEast).Subject)
	assert.Equal(t, "west#pod", issuedClaims(t, ofWest).Subject)
	s.presentPodJWT(503, s.podJWT(down.key))
	s.Expect(204, "DELETE", downAt, nil)

	jwt := s.podJWT(west.key)
	for _, form := range []string{
		"grant_type=" + string(oauth.GrantJWTBearer) + "&assertion=",
		"grant_type=" + string(oauth.GrantTokenExchange) + "&subject_token_type=" + string(oauth.TypeJWT) + "&subject_token=",
		"grant_type=client_credentials&client_assertion_type=urn:ietf:params:oauth:client-assertion-type:jwt-bearer&client_assertion=",
	} {
		assert.Equal(t, "west", issuedClaims(t, s.As("").Expect(200, "POST", "/oauth2/token", form+jwt)).ClientID)
		s.As("").Expect(401, "POST", "/oauth2/token", form+jwt+"&client_id=east")
	}

	api := s.createMachine("api", map[string]any{"introspection": "any"})
	isActive := func(issued Response) any {
		return api.Expect(200, "POST", "/oauth2/introspect", "token="+issued.Field("access_token")).JSON["active"]
	}
	s.Expect(204, "DELETE", eastAt, nil)
	assert.Equal(t, false, isActive(ofEast))
	assert.Equal(t, true, isActive(ofWest))
	s.presentPodJWT(400, s.podJWT(east.key))
	assert.Equal(t, "west#pod", issuedClaims(t, s.presentPodJWT(200, jwt)).Subject)
	s.Expect(200, "POST", westAt+"/subjects", `{"subject":"pod"}`)
	assert.Equal(t, "pod", issuedClaims(t, s.presentPodJWT(200, jwt)).Subject)
}

func TestAKeyInTwoRecordsVouchesUnderNeither(t *testing.T) {
	t.Parallel()
	s, east := newFixture(t), startPrivateIssuer(t, testproof.New(t))
	at := s.trustCluster(east.record("east"))
	assert.Contains(t, s.Expect(400, "POST", trustedIssuers, east.record("twice")).Body, "cannot be told apart")
	s.presentPodJWT(200, s.podJWT(east.key))
	s.trustCluster(map[string]any{"name": "clone", "issuer": clusterIssuer, "jwks": json.RawMessage(east.key.JWKS(t, "k1"))})
	assert.Contains(t, s.presentPodJWT(400, s.podJWT(east.key)).Body, "several trusted issuers")
	assert.Contains(t, s.runCheck(at), "a key in common")
}

func TestAUsedJWTStaysUsedUnderAnotherRecordName(t *testing.T) {
	t.Parallel()
	s, east := newFixture(t), startPrivateIssuer(t, testproof.New(t))
	jwt := s.podJWT(east.key)
	for i, status := range []int{200, 400} {
		at := s.trustCluster(testproof.WithChanges(east.record(fmt.Sprint("east", i)), map[string]any{"one_time": true}))
		s.presentPodJWT(status, jwt)
		s.presentPodJWT(200, s.podJWT(east.key))
		s.Expect(204, "DELETE", at, nil)
	}
}

func TestACheckDoesNotVouchForStoredKeys(t *testing.T) {
	t.Parallel()
	s, issuer := newFixture(t), serveFromBucket(t, testproof.New(t))
	for name, want := range map[string]string{issuer: "lacks 1 of the keys", issuer + "/hidden": "not verified"} {
		creation := s.Expect(201, "POST", trustedIssuers, map[string]any{"issuer": name, "jwks": json.RawMessage(testproof.New(t).JWKS(t, "k1"))})
		assert.Contains(t, s.runCheck(creation.Header.Get("Location")), want)
	}
}

func TestChecksRefuseWhatRealFetchesRefuse(t *testing.T) {
	t.Parallel()
	b, keys := newGatewayFixture(t), string(testproof.New(t).JWKS(t, "k1"))
	for want, fault := range map[string]struct{ media, padding string }{
		"too large": {"application/json", strings.Repeat(" ", 200<<10)},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", fault.media)
			fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,"jwks_uri":%[1]q,`, "http://"+r.Host)
			fmt.Fprint(w, keys[1:], fault.padding)
		}))
		t.Cleanup(server.Close)
		name := want[:3]
		manager := b.partners["acme"].KeyManager(map[string]any{"order": len(fault.media), "kind": "reference", "value": name + "_"})
		manager["certificates"] = map[string]any{"kind": "jwks", "value": server.URL}
		for path, record := range map[string]map[string]any{
			"key-managers": manager, "identity-providers": {"client_id": "x"}, "trusted-issuers": {"jwks_uri": server.URL},
		} {
			record["name"], record["issuer"] = name, server.URL
			b.create(path, record)
			assert.Contains(t, b.Await(200, "POST", "/admin/v1/"+path+"/"+name+"/check", nil).Body, want, path)
		}
	}
}
