package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/clientkey"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	tokenPath         = "/oauth2/token"
	discoveryPath     = "/.well-known/openid-configuration"
	clientCredentials = "grant_type=client_credentials"
	jwtBearer         = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	platformIssuer    = "https://platform.example"
)

func (s *testbed) tokenSetups() []rowSetup {
	return []rowSetup{
		{"jwt_for_api", s.prepareSubscriber},
		{"workload_jwt", s.prepareWorkloads},
		{"private_key_jwt", s.preparePrivateKeyJWT},
		{"dpop", s.prepareDPoP},
		{"mtls", s.prepareMutualTLS},
		{"token_reuse_rs256", s.prepareReuse(jwtClient("reuse", "RS256"))},
		{"token_reuse_es256", s.prepareReuse(jwtClient("reuse", "ES256"))},
		{"token_reuse_opaque", s.prepareReuse(opaqueClient("reuse"))},
		{"introspect_30000_jwts", s.prepareJWTIntrospection},
		{"third_exchange", s.prepareThirdExchange("chain", atLeader)},
		{"third_exchange_other_node", s.prepareThirdExchange("chain-apart", atFollower)},
		{"discovery", s.prepareDiscovery},
	}
}

// accessTokenOf returns the access token in a node's token response, or "".
func accessTokenOf(answer []byte) string {
	_, rest, _ := bytes.Cut(answer, []byte(`"access_token":"`))
	token, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(token)
}

// jwtChecker checks the ES256 tokens of one node. It is safe for concurrent use.
type jwtChecker struct {
	keys    jose.JSONWebKeySet
	checked atomic.Uint64
	last    atomic.Value // the previous token
}

// verifyEvery says how many tokens share one check of a signature. With all of them checked, the load generator
// could not keep the server busy.
const verifyEvery = 100

func newJWTChecker(ctx context.Context, api proc.API) (*jwtChecker, error) {
	c := &jwtChecker{}
	return c, api.Call(ctx, http.MethodGet, "/oauth2/jwks", nil, &c.keys)
}

// expect returns the check for a response with a fresh JWT that has the claim, at any depth.
func (c *jwtChecker) expect(claim, value string) func([]byte) bool {
	hasClaim := containing(`"` + claim + `":"` + value + `"`)
	return func(answer []byte) bool {
		token := accessTokenOf(answer)
		parts := strings.Split(token, ".")
		if len(parts) != 3 || c.last.Swap(token) == token {
			return false
		}
		if c.checked.Add(1)%verifyEvery == 1 && !c.isSigned(token) {
			return false
		}
		payload, err := base64.RawURLEncoding.DecodeString(parts[1])
		return err == nil && hasClaim(payload)
	}
}

func (c *jwtChecker) isSigned(token string) bool {
	signed, err := jose.ParseSignedCompact(token, []jose.SignatureAlgorithm{jose.ES256})
	if err != nil {
		return false
	}
	_, err = signed.Verify(c.keys)
	return err == nil
}

// tokenNode returns the node that the benchmarks of client authentication share, and a checker of its tokens.
func (s *testbed) tokenNode(ctx context.Context) (*runningServer, *jwtChecker, error) {
	v, err := s.namedNode(ctx, "keyraft-tokens")
	if err != nil {
		return nil, nil, err
	}
	checker, err := newJWTChecker(ctx, v.api)
	return v, checker, err
}

// prepareSubscriber prepares an application's key, which asks for tokens for an API that it is subscribed to.
func (s *testbed) prepareSubscriber(ctx context.Context) (runner, error) {
	const audience = "https://orders.example"
	v, checker, err := s.tokenNode(ctx)
	if err != nil {
		return nil, err
	}

	scopes := []string{"orders:read"}
	if err := v.api.Call(ctx, http.MethodPost, scopesPath, object{"name": scopes[0]}, nil); err != nil {
		return nil, err
	}
	api := object{
		"name": "orders", "context": "/orders", "audience": []string{audience},
		"operations": []object{{"method": "GET", "path": "/items", "scopes": scopes}},
	}
	if err := v.api.Call(ctx, http.MethodPost, apisPath, api, nil); err != nil {
		return nil, err
	}

	var application struct{ ID string }
	if err := v.api.Call(ctx, http.MethodPost, applicationsPath, object{"name": "Shop"}, &application); err != nil {
		return nil, err
	}
	subscription := object{"api": "orders", "application": application.ID, "state": "active"}
	if err := v.api.Call(ctx, http.MethodPost, subscriptionsPath, subscription, nil); err != nil {
		return nil, err
	}

	var key struct {
		ID     string `json:"consumer_key"`
		Secret string `json:"consumer_secret"`
	}
	wanted := object{"key_manager": "resident", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": scopes}
	if err := v.api.Call(ctx, http.MethodPost, applicationsPath+"/"+application.ID+"/keys", wanted, &key); err != nil {
		return nil, err
	}

	form := url.Values{"grant_type": {"client_credentials"}, "scope": scopes, "resource": {audience}}
	request := loadgen.Request{
		Path: tokenPath, Header: basicHeader(proc.Client(key)), Body: []byte(form.Encode()), Check: checker.expect("aud", audience),
	}
	return s.newTraffic(v, func(uint64) loadgen.Request { return request }).measure, nil
}

// trustPlatform registers a platform and a client for its workloads, and returns the platform's key.
func trustPlatform(ctx context.Context, api proc.API) (*clientkey.Key, error) {
	client, err := api.CreateClient(ctx, map[string]any{"token_endpoint_auth_method": "workload_jwt", "grant_types": []string{jwtBearer}})
	if err != nil {
		return nil, err
	}
	key := clientkey.New()
	issuer := admin.TrustedIssuerMembers{Issuer: platformIssuer, JWKS: map[string]any{"keys": key.JWKS().Keys}, ClientID: client.ID}
	return key, api.WriteAdmin(ctx, admin.CreateTrustedIssuer(issuer), nil)
}

func newWorkloadForm(platform *clientkey.Key, subject, issuer string) url.Values {
	return url.Values{"grant_type": {jwtBearer}, "assertion": {platform.SignAssertion(platformIssuer, subject, issuer, time.Hour)}}
}

// prepareWorkloads prepares 100 workloads, each of which presents its platform's JWT again and again.
func (s *testbed) prepareWorkloads(ctx context.Context) (runner, error) {
	const workloads = 100
	v, checker, err := s.tokenNode(ctx)
	if err != nil {
		return nil, err
	}
	platform, err := trustPlatform(ctx, v.api)
	if err != nil {
		return nil, err
	}
	var requests [workloads]loadgen.Request
	for i := range requests {
		subject := fmt.Sprint("system:serviceaccount:shop:pod-", i)
		form := newWorkloadForm(platform, subject, v.ready.Issuer)
		requests[i] = loadgen.Request{Path: tokenPath, Body: []byte(form.Encode()), Check: checker.expect("sub", subject)}
	}
	t := s.newTraffic(v, func(n uint64) loadgen.Request { return requests[n%workloads] })
	return t.measure, t.send(ctx, workloads)
}

// preparePrivateKeyJWT prepares 3,000 clients with a key each, which take turns and sign an assertion for each request.
func (s *testbed) preparePrivateKeyJWT(ctx context.Context) (runner, error) {
	v, checker, err := s.tokenNode(ctx)
	if err != nil {
		return nil, err
	}
	clients := s.o.sized(3000)
	keys := make([]*clientkey.Key, clients)
	idOf := func(n uint64) string { return fmt.Sprint("signer-", n%clients) }
	err = s.createMany(ctx, v, admin.ListClients(nil).Path, clients, func(n uint64) (string, string) {
		keys[n] = clientkey.New()
		doc, _ := json.Marshal(keyClient(idOf(n), keys[n])) // the node would refuse an empty document
		return idOf(n), string(doc)
	})
	if err != nil {
		return nil, err
	}
	t := s.newTraffic(v, func(n uint64) loadgen.Request {
		form := keys[n%clients].NewTokenForm(idOf(n), v.ready.Issuer)
		return loadgen.Request{Path: tokenPath, Body: []byte(form.Encode()), Check: checker.expect("sub", idOf(n))}
	})
	return t.measure, t.send(ctx, clients)
}

func keyClient(id string, key *clientkey.Key) map[string]any {
	return map[string]any{
		"client_id": id, "token_endpoint_auth_method": "private_key_jwt", "jwks": key.JWKS(),
		"grant_types": []string{"client_credentials"}, "scope": "read write",
	}
}

// prepareDPoP prepares a client with a secret, which sends a new DPoP proof with each request.
func (s *testbed) prepareDPoP(ctx context.Context) (runner, error) {
	v, checker, err := s.tokenNode(ctx)
	if err != nil {
		return nil, err
	}
	client, err := v.register(ctx, jwtClient("dpop", "ES256"))
	key := clientkey.New()
	isBound := checker.expect("jkt", key.Thumbprint)
	newRequest := func(nonce string) loadgen.Request {
		header := basicHeader(client)
		header.Set("DPoP", key.SignProof(v.ready.Issuer+tokenPath, nonce))
		return loadgen.Request{Path: tokenPath, Header: header, Body: []byte(clientCredentials), Check: isBound}
	}

	return func(ctx context.Context) (loadgen.Metrics, error) {
		nonce, err := v.fetchNonce(ctx, newRequest(""))
		if err != nil {
			return nil, err
		}
		return s.newTraffic(v, func(uint64) loadgen.Request { return newRequest(nonce) }).measure(ctx)
	}, err
}

// fetchNonce returns the DPoP nonce with which the node answers r.
func (v *runningServer) fetchNonce(ctx context.Context, r loadgen.Request) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, v.ready.URL+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return "", err
	}
	req.Header = r.Header
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := v.api.HTTP.Do(req)
	if err != nil {
		return "", err
	}
	return resp.Header.Get("DPoP-Nonce"), resp.Body.Close()
}

// prepareMutualTLS prepares a client that authenticates with its certificate and gets tokens that are bound to it
// (RFC 8705). Its connections stay open.
func (s *testbed) prepareMutualTLS(ctx context.Context) (runner, error) {
	ca := s.newTLSServers("mutual", newP256Key)
	conf, err := ca.trust()
	if err != nil {
		return nil, err
	}
	const name = "machine.example"
	cert, err := ca.issueClientCertificate(name)
	if err != nil {
		return nil, err
	}

	v, err := s.startNode(ctx, ca.name, "--tls-cert-file", ca.certFile, "--tls-key-file", ca.keyFile, "--tls-client-ca-file", ca.certFile)
	if err != nil {
		return nil, err
	}
	v.api.HTTP.Transport = &http.Transport{TLSClientConfig: conf.Clone()}
	client, err := v.register(ctx, map[string]any{
		"token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_san_dns": name, "tls_client_certificate_bound_access_tokens": true,
	})
	if err != nil {
		return nil, err
	}

	checker, err := newJWTChecker(ctx, v.api)
	thumbprint := sha256.Sum256(cert.Certificate[0])
	request := loadgen.Request{
		Path: tokenPath, Body: []byte(clientCredentials + "&client_id=" + url.QueryEscape(client.ID)),
		Check: checker.expect("x5t#S256", base64.RawURLEncoding.EncodeToString(thumbprint[:])),
	}
	t := s.newTraffic(v, func(uint64) loadgen.Request { return request })
	t.TLS = conf
	t.TLS.Certificates = []tls.Certificate{cert}
	return t.measure, err
}

// prepareReuse returns the setup for a client with token reuse that repeats one request, and must get the same
// token each time.
func (s *testbed) prepareReuse(members map[string]any) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		v, err := s.namedNode(ctx, "keyraft-reuse") // nobody fetches its keys, so a new algorithm signs at once
		if err != nil {
			return nil, err
		}
		members["token_reuse"] = true
		client, err := v.register(ctx, members)
		return func(ctx context.Context) (loadgen.Metrics, error) {
			first, err := v.api.IssueToken(ctx, client, "")
			if err != nil {
				return nil, err
			}
			if active, err := v.api.IsActive(ctx, client, first); !active {
				return nil, errors.Join(errors.New("the token is not active"), err)
			}
			request := loadgen.Request{Path: tokenPath, Header: basicHeader(client), Body: []byte(clientCredentials), Check: containing(first)}
			return s.newTraffic(v, func(uint64) loadgen.Request { return request }).measure(ctx)
		}, err
	}
}

// prepareJWTIntrospection prepares 30,000 JWTs that a follower has signed. The leader introspects them in turn,
// and has seen each once before.
func (s *testbed) prepareJWTIntrospection(ctx context.Context) (runner, error) {
	three := &threeNodes{s: s, name: "jwts"}
	if err := three.start(ctx); err != nil {
		return nil, err
	}
	nodes, err := three.orderNodes(ctx, atLeader)
	if err != nil {
		return nil, err
	}
	if _, err := three.c.EqualChecksums(ctx); err != nil { // the follower must know the client
		return nil, err
	}

	servers, header, count := three.serversOf(nodes...), basicHeader(three.jwt), s.o.sized(30_000)
	forms := make([][]byte, count)
	err = s.newTraffic(servers[1], func(n uint64) loadgen.Request {
		return loadgen.Request{Path: tokenPath, Header: header, Body: []byte(clientCredentials), Check: func(answer []byte) bool {
			forms[n] = []byte("token=" + accessTokenOf(answer))
			return loadgen.HasToken(answer)
		}}
	}).send(ctx, count)
	if err != nil {
		return nil, err
	}

	t := s.newTraffic(servers[0], func(n uint64) loadgen.Request {
		return loadgen.Request{Path: "/oauth2/introspect", Header: header, Body: forms[n%count], Check: loadgen.IsActive}
	})
	return t.measure, t.send(ctx, count)
}

func (s *testbed) prepareDiscovery(ctx context.Context) (runner, error) {
	v, err := s.defaultNode(ctx)
	if err != nil {
		return nil, err
	}
	request := loadgen.Request{Path: discoveryPath, Check: containing(`"token_endpoint":"` + v.ready.Issuer + tokenPath + `"`)}
	return s.newTraffic(v, func(uint64) loadgen.Request { return request }).measure, nil
}
