package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	exchangeGrant = "urn:ietf:params:oauth:grant-type:token-exchange"
	bearerGrant   = "urn:ietf:params:oauth:grant-type:jwt-bearer"
)

// mustCreateExchangeClient makes a client that may exchange tokens for an audience.
func (w *testEnv) mustCreateExchangeClient(at *node, subject, audience string) proc.Client {
	w.t.Helper()
	return must(at.CreateClient(w.stepContext(), map[string]any{
		"grant_types": []string{"client_credentials", exchangeGrant, bearerGrant}, "resources": []string{subject, audience},
		"token_exchange_subjects": []string{subject}, "token_exchange_audiences": []string{audience},
	}))(w.t)
}

func exchangeForm(token, audience string) url.Values {
	return url.Values{
		"grant_type": {exchangeGrant}, "subject_token": {token}, "subject_token_type": {"urn:ietf:params:oauth:token-type:access_token"}, "audience": {audience},
	}
}

// TestExchangeOnThreeNodes checks that tokens exchanged on different nodes are revoked with their root on all
// nodes and gateways. An assertion is accepted once per cluster, and only while its issuer is trusted.
func TestExchangeOnThreeNodes(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	const api, orders, stock = "https://api.example", "https://orders.example", "https://stock.example"
	audiences := api + "," + orders + "," + stock
	gates := []*gatewayProcess{w.startGateway("gw1", nodes, "--audience", audiences), w.startGateway("gw2", nodes, "--audience", audiences)}
	app := must(nodes[0].CreateClient(w.stepContext(), map[string]any{"resources": []string{api}}))(t)
	front, backend := w.mustCreateExchangeClient(nodes[1], api, orders), w.mustCreateExchangeClient(nodes[2], orders, stock)

	t.Run("the root takes the tree with it", func(t *testing.T) {
		defer w.useSubtest(t)()
		root := must(nodes[0].RequestToken(w.stepContext(), app, url.Values{"grant_type": {"client_credentials"}, "audience": {api}}))(t)
		first := must(nodes[1].RequestToken(w.stepContext(), front, exchangeForm(root, orders)))(t)
		second := must(nodes[2].RequestToken(w.stepContext(), backend, exchangeForm(first, stock)))(t)
		tree := map[string]struct {
			token string
			of    proc.Client
		}{"root": {root, app}, "first": {first, front}, "second": {second, backend}}
		holds := func(active bool) {
			t.Helper()
			for name, x := range tree {
				for _, n := range nodes {
					if got := must(n.IsActive(w.stepContext(), x.of, x.token))(t); got != active {
						t.Errorf("%s says that the %s token is active: %t", n.name, name, got)
					}
				}
				for _, g := range gates {
					status := http.StatusUnauthorized
					if active {
						status = http.StatusNoContent
					}
					v := must(g.Validate(w.stepContext(), x.token))(t)
					assert.Equal(t, status, v.Status, "%q %s", v.Reason, name)
				}
			}
		}
		holds(true)
		r := must(nodes[2].RevokeTarget(w.stepContext(), map[string]any{"token": root}, testwait.Patience))(t)
		require.True(t, r.Complete, "the gateways did not all confirm")
		holds(false)
		for _, n := range nodes {
			for name, try := range map[string]func() error{
				"root": func() error { _, err := n.RequestToken(w.stepContext(), front, exchangeForm(root, orders)); return err },
				"first": func() error {
					_, err := n.RequestToken(w.stepContext(), backend, exchangeForm(first, stock))
					return err
				},
			} {
				if err := try(); proc.StatusOf(err) != http.StatusBadRequest {
					t.Errorf("%s exchanges the %s token: %v", n.name, name, err)
				}
			}
		}
	})
	t.Run("a trusted issuer's word", func(t *testing.T) {
		defer w.useSubtest(t)()
		idp := testproof.New(t)
		var metadata struct {
			Issuer string `json:"issuer"`
		}
		require.NoError(t, nodes[0].Call(w.stepContext(), http.MethodGet, "/.well-known/oauth-authorization-server", nil, &metadata))
		record := map[string]any{
			"issuer": "https://idp.example", "jwks": json.RawMessage(idp.JWKS(t, "k1")), "scopes": []string{"read"}, "one_time": true,
		}
		require.NoError(t, nodes[0].Write(w.stepContext(), http.MethodPost, "/admin/v1/trusted-issuers", record, nil))
		says := func(id string) url.Values {
			now := time.Now().Unix()
			return url.Values{"grant_type": {bearerGrant}, "assertion": {idp.Sign(t, map[string]string{"alg": "ES256", "kid": "k1"}, map[string]any{
				"iss": "https://idp.example", "sub": "build-17", "aud": metadata.Issuer, "iat": now, "exp": now + 300, "jti": id,
			})}}
		}
		once := says("once")
		var all sync.WaitGroup
		won := make(chan string, 30)
		for i := range cap(won) {
			all.Go(func() {
				n := nodes[i%3]
				if _, err := n.RequestToken(w.stepContext(), front, once); err == nil {
					won <- n.name
				} else if proc.StatusOf(err) != http.StatusBadRequest {
					t.Errorf("%s: %v", n.name, err)
				}
			})
		}
		if all.Wait(); len(won) != 1 {
			t.Errorf("%d of %d won", len(won), cap(won))
		}
		mustWrite(w, nodes[1], admin.PatchTrustedIssuer("https://idp.example", admin.RegistryPatch{"enabled": false}))
		for i, n := range nodes {
			if _, err := n.RequestToken(w.stepContext(), front, says(fmt.Sprint("late ", i))); proc.StatusOf(err) != http.StatusBadRequest {
				t.Errorf("%s takes the word of a disabled issuer: %v", n.name, err)
			}
		}
	})
}
