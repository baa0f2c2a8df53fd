package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/testokta"
	"github.com/keyraft/keyraft/tools/proc"
)

// appKey is an application key in the developer API.
type appKey struct {
	ID     string `json:"id"`
	State  string `json:"state"`
	Error  string `json:"error"`
	Client string `json:"consumer_key"`
	Secret string `json:"consumer_secret"`
}

// addOktaKeyManager registers the Okta organization at the given URL as the key manager "corp".
func (w *testEnv) addOktaKeyManager(n *node, at string) {
	w.t.Helper()
	issuer := at + "/oauth2/default"
	err := n.Write(w.stepContext(), http.MethodPost, "/admin/v1/key-managers", map[string]any{
		"name": "corp", "type": "okta", "global": true, "issuer": issuer, "self_validate_jwt": false,
		"token_handling": []any{map[string]any{"kind": "reference", "value": "corp_"}},
		"endpoints": map[string]any{
			"token": issuer + "/v1/token", "introspect": issuer + "/v1/introspect", "register": at + "/oauth2/v1/clients",
		},
		"connection": map[string]any{"apiKey": testokta.APIKey, "client_id": testokta.ClientID, "client_secret": testokta.ClientSecret},
	}, nil)
	require.NoError(w.t, err)
}

// TestLeaderKilledWhileKeysAreMade kills the leader after a third party has created clients for three nodes,
// but before it responds. No key may be lost or duplicated, and each secret is shown once.
func TestLeaderKilledWhileKeysAreMade(t *testing.T) {
	t.Parallel()
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	other := testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	w.addOktaKeyManager(leader, road.URL)

	var wg sync.WaitGroup
	wg.Add(len(nodes))
	killed := make(chan struct{})
	road.Set(func(rw http.ResponseWriter, r *http.Request, pass http.Handler) {
		if r.Method != http.MethodPost || r.URL.Path != "/oauth2/v1/clients" {
			pass.ServeHTTP(rw, r)
			return
		}
		answer := httptest.NewRecorder()
		pass.ServeHTTP(answer, r)
		wg.Done()
		<-killed
		rw.Header().Set("Content-Type", "application/json")
		rw.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(rw)
	})
	type outcome struct {
		key appKey
		err error
	}
	ask := map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}}
	paths, answers := map[*node]string{}, map[*node]chan outcome{}
	for _, n := range nodes {
		var app struct{ ID string }
		require.NoError(t, n.Write(w.stepContext(), http.MethodPost, "/devportal/v1/applications", map[string]any{"name": "app-" + n.name}, &app))
		paths[n], answers[n] = "/devportal/v1/applications/"+app.ID+"/keys", make(chan outcome, 1)
		go func() {
			var o outcome
			o.err = n.Call(t.Context(), http.MethodPost, paths[n], ask, &o.key)
			answers[n] <- o
		}()
	}
	wg.Wait()
	leader.kill()
	close(killed)
	road.ForwardAll()

	secrets := map[*node]appKey{}
	for _, n := range rest {
		o := <-answers[n]
		assert.NoError(t, o.err, n.name)
		assert.Equal(t, "created", o.key.State, n.name)
		assert.NotEmpty(t, o.key.Secret, n.name)
		secrets[n] = o.key
	}
	o := <-answers[leader]
	require.Error(t, o.err, "a dead leader has answered: %+v", o.key.State)
	// Until its timeout passes, the dead node might still complete the operation.
	var again appKey
	if err := proc.RetryUntil(w.timeoutContext(90*time.Second), "the dead leader's key, asked for again", func(ctx context.Context) error {
		if err := rest[0].Call(ctx, http.MethodPost, paths[leader], ask, &again); err != nil {
			return err
		}
		if again.State != "created" {
			<-time.After(time.Second) // the server asked for a later retry
			return fmt.Errorf("it is %s: %s", again.State, again.Error)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	secrets[leader] = again

	for n, k := range secrets {
		var clientIDs []string
		for _, c := range other.Clients.All() {
			if strings.HasPrefix(c["client_name"].(string), "app-"+n.name+"_") {
				clientIDs = append(clientIDs, c["client_id"].(string))
			}
		}
		assert.Equal(t, []string{k.Client}, clientIDs, "the third party's clients for the key of %s", n.name)
		login := httptest.NewRequest(http.MethodPost, "/", nil)
		login.SetBasicAuth(k.Client, k.Secret)
		if _, ok := other.AuthenticateClient(login); !ok {
			t.Errorf("the secret of %s's key is not its client's", n.name)
		}
		var refused *proc.StatusError
		require.ErrorAs(t, rest[1].Call(w.stepContext(), http.MethodPost, paths[n], ask, nil), &refused, "a second request for %s's key", n.name)
		assert.Equal(t, http.StatusConflict, refused.Status, n.name)
		assert.NotContains(t, refused.Body, k.Secret, n.name)
	}
	leader.run()
	w.awaitVoters(rest[0], 3)
	w.equalChecksums(nodes...)
}

// TestTenantDeletedWhileTheLeaderDies kills the leader while a deleted tenant's clients await deletion at an
// unavailable third party. The next leader must delete the clients and then the tenant.
func TestTenantDeletedWhileTheLeaderDies(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)
	rest := without(nodes, leader)
	other := testokta.Start(t)
	road := contract.NewProxy(t, other.URL)
	w.addOktaKeyManager(leader, road.URL)

	write := func(method, path string, body, into any) {
		t.Helper()
		require.NoError(t, leader.Write(w.stepContext(), method, path, body, into))
	}

	mustWrite(w, leader, admin.CreateTenant(admin.TenantCreation{ID: "acme"}))
	const apps = "/t/acme/devportal/v1/applications"
	var app struct{ ID string }
	write(http.MethodPost, apps, map[string]any{"name": "orders"}, &app)
	write(http.MethodPost, apps+"/"+app.ID+"/keys",
		map[string]any{"key_manager": "corp", "key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}}, nil)
	left := func() (names []string) {
		for _, c := range other.Clients.All() {
			if name := c["client_name"].(string); strings.HasPrefix(name, "orders_") {
				names = append(names, name)
			}
		}
		return names
	}
	require.Len(t, left(), 1)

	road.InterceptAll(contract.StatusHandler(http.StatusBadGateway))
	mustWrite(w, leader, admin.DeleteTenant("acme", &admin.DeleteTenantParams{Force: true}))
	err := proc.RetryUntil(w.timeoutContext(60*time.Second), "the third party to be tried", func(ctx context.Context) error {
		tenant, err := send(ctx, leader, admin.GetTenant("acme"))
		if err == nil && (len(tenant.Deletion.PendingChanges) != 1 || tenant.Deletion.PendingChanges[0].Error == "") {
			err = fmt.Errorf("got %+v, want one failed change", tenant.Deletion)
		}
		return err
	})
	require.NoError(t, err)

	leader.kill()
	road.ForwardAll()
	err = proc.RetryUntil(w.timeoutContext(90*time.Second), "the tenant to be gone", func(ctx context.Context) error {
		var refused *proc.StatusError
		_, err := send(ctx, rest[0], admin.GetTenant("acme"))
		if errors.As(err, &refused) && refused.Status == http.StatusNotFound {
			return nil
		}
		return fmt.Errorf("it is there: %w", err)
	})
	require.NoError(t, err)

	if len(left()) != 0 {
		t.Errorf("the tenant is gone, and the third party has %v", left())
	}
}
