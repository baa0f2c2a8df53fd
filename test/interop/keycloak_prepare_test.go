package interop

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// preparedKey is an application key with what it lacks.
type preparedKey struct {
	appKey
	NotReady string `json:"not_ready"`
}

// testPreparation calls an API that has an audience and scopes, and never touches Keycloak's admin API itself.
func (r *keycloakRealm) testPreparation(t *testing.T) {
	s := newScenario(t)
	r.addTo(s)
	publish := func(name string) {
		s.do(http.MethodPost, "/admin/v1/scopes", map[string]any{"name": name + ":read"}, nil)
		s.do(http.MethodPost, "/admin/v1/apis", map[string]any{
			"name": name, "audience": "https://" + name + ".example", "sandbox": true,
			"operations": []map[string]any{{"path": "/*", "scopes": []string{name + ":read"}}},
		}, nil)
	}
	var app struct{ ID string }
	s.do(http.MethodPost, "/devportal/v1/applications", map[string]any{"name": "Shop"}, &app)
	keys := "/devportal/v1/applications/" + app.ID + "/keys"
	createKey := func(kind string, scopes ...string) (k preparedKey) {
		s.do(http.MethodPost, keys, map[string]any{
			"key_manager": "corp", "key_type": kind, "grant_types": []string{"client_credentials"}, "scopes": scopes,
		}, &k)
		require.NotEmpty(t, k.Secret, "the key is %s: %s", k.State, k.Error)
		return k
	}
	approve := func(api string) {
		s.do(http.MethodPost, "/admin/v1/subscriptions", map[string]any{"api": api, "application": app.ID}, nil)
	}
	endpoint := r.config(r.URL).Endpoints.Token
	expectPass := func(what string, k preparedKey, api string) {
		t.Helper()
		var now preparedKey
		isReady := testwait.Poll(func() bool {
			now = preparedKey{}
			s.do(http.MethodGet, keys+"/"+k.ID, nil, &now)
			return now.NotReady == ""
		})
		require.True(t, isReady, "%s: %s", what, now.NotReady)
		token, err := s.token(endpoint, k.appKey, []string{api + ":read"})
		require.NoError(t, err, what)
		status := 0
		passes := testwait.Poll(func() bool { // changes reach the gateway with a short delay
			status = s.askForOperation(token, api)
			return status == http.StatusNoContent
		})
		require.True(t, passes, "%s: the gateway says %d", what, status)
	}

	publish("crates")
	out, err := s.shell("keyraft key-manager check corp --scope crates:read").CombinedOutput()
	require.NoError(t, err, "a check with a scope that nobody has subscribed to: %s", out)
	assert.Regexp(t, `(?m)^access_token +true +yes .*crates:read`, string(out))
	out, err = s.shell(`keyraft api create boxes --key-manager corp --operation "GET /*=boxes:read" &&
		keyraft key-manager check corp --scope boxes:read`).CombinedOutput()
	require.NoError(t, err, "a check with a scope that has no record here: %s", out)
	out, err = s.shell("keyraft key-manager check corp --scope nowhere").CombinedOutput()
	require.Error(t, err)
	assert.Contains(t, string(out), "no client scope nowhere")
	assert.NotContains(t, string(out), "endpoints.register")

	publish("parcels")
	early := createKey("PRODUCTION")
	_, err = s.token(endpoint, early.appKey, []string{"parcels:read"})
	require.Error(t, err, "the scope before the approval")
	approve("parcels")
	expectPass("a key from before the approval", early, "parcels")
	late := createKey("SANDBOX")
	assert.Empty(t, late.NotReady)
	expectPass("a key from after the approval", late, "parcels")

	publish("returns")
	approve("returns")
	s.do(http.MethodPut, keys+"/"+early.ID, map[string]any{"grant_types": []string{"client_credentials"}}, nil)
	s.do(http.MethodPost, "/admin/v1/apis/returns/confirmation", nil, nil)
	expectPass("a second API, after an update", early, "returns")
	expectPass("the first API, after an update", early, "parcels")

	s.do(http.MethodDelete, keys+"/"+early.ID, nil, nil)
	s.do(http.MethodDelete, keys+"/"+late.ID, nil, nil)
	publish("labels")
	approve("labels")
	narrow := createKey("PRODUCTION", "labels:read")
	expectPass("a key that names a scope which Keycloak lacks", narrow, "labels")
	_, err = s.token(endpoint, narrow.appKey, []string{"parcels:read"})
	assert.Error(t, err, "a scope that the key does not name")
	s.do(http.MethodDelete, keys+"/"+narrow.ID, nil, nil)
}

// askForOperation returns the status with which the gateway answers a request for an operation of an API.
func (s *scenario) askForOperation(token, api string) int {
	status, _ := s.askGateway(token, api, "/1")
	return status
}
