package connectors_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/forgerock"
	"github.com/keyraft/keyraft/keymanagers/contract"
)

// fakePingAM imitates a PingAM realm. Registration needs a token with the scope dynamic_client_registration.
// Clients are managed at the same path, with their ID in the query and their registration token. The registration request
// is that of WSO2's connector, wso2-extensions/apim-km-forgerock at commit 0b32fc1.
type fakePingAM struct {
	contract.OAuth
	contract.Table
	t *testing.T
}

// forgeRockClientFields lists the fields of a registration request.
var forgeRockClientFields = []string{
	"client_name!", "redirect_uris!", "grant_types!", "response_types!", "scope", "token_endpoint_auth_method", "application_type",
	"access_token_lifetime", "refresh_token_lifetime", "authorization_code_lifetime", "default_scopes",
}

func (p *fakePingAM) register(w http.ResponseWriter, r *http.Request) {
	if _, scope, ok := p.LookupBearer(r); !ok || scope != "dynamic_client_registration" {
		contract.WriteError(w, http.StatusUnauthorized, "access_denied", "Access Token not valid")
		return
	}
	client := contract.ReadBody(p.t, r, forgeRockClientFields...)
	id, secret := "c-"+seal.NewSecret().Reveal(), seal.NewSecret().Reveal()
	client["client_id"], client["client_secret"], client["own"] = id, secret, seal.NewSecret().Reveal()
	p.Table.Set(id, client)
	p.Put(id, secret)
	p.writeClient(w, r, http.StatusCreated, id)
}

func (p *fakePingAM) writeClient(w http.ResponseWriter, r *http.Request, status int, id string) {
	client, _ := p.Get(id)
	client["registration_access_token"], client["registration_client_uri"] = client["own"], "http://"+r.Host+r.URL.Path+"?client_id="+id
	client["client_secret_expires_at"] = 0
	delete(client, "own")
	contract.WriteJSON(w, status, client)
}

func (p *fakePingAM) manageClient(w http.ResponseWriter, r *http.Request) {
	id := r.URL.Query().Get("client_id")
	old, ok := p.Get(id)
	if !ok || r.Header.Get("Authorization") != "Bearer "+old["own"].(string) {
		contract.WriteError(w, http.StatusUnauthorized, "invalid_token", "")
		return
	}
	switch r.Method {
	case http.MethodPut:
		next := contract.ReadBody(p.t, r, append(slices.Clone(forgeRockClientFields), "client_id!", "client_secret", "contacts")...)
		if next["client_id"] != id || next["client_secret"] != old["client_secret"] {
			contract.WriteError(w, http.StatusBadRequest, "invalid_client_metadata", "")
			return
		}
		next["own"] = old["own"]
		p.Replace(id, next)
	case http.MethodDelete:
		p.Table.Delete(id)
		p.OAuth.DropClient(id)
		w.WriteHeader(http.StatusNoContent)
		return
	}
	p.writeClient(w, r, http.StatusOK, id)
}

func TestForgeRockContract(t *testing.T) {
	t.Parallel()
	p := &fakePingAM{t: t}
	p.Put("keyraft", "secret-of-keyraft")

	const realm = "/am/oauth2/realms/root/realms/alpha"
	mux := http.NewServeMux()
	mux.HandleFunc(realm+"/access_token", p.HandleToken)
	mux.HandleFunc(realm+"/introspect", p.HandleIntrospect)
	mux.HandleFunc(realm+"/token/revoke", p.HandleRevoke)
	mux.HandleFunc("POST "+realm+"/register", p.register)
	mux.HandleFunc(realm+"/register", p.manageClient)
	mux.Handle("/", contract.FailUnexpected(t))
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)

	contract.Run(t, contract.Subject{
		Vendor: forgerock.Vendor(), Server: s.URL, Nameless: true, Scopes: []string{"read"},
		Config: func(base string) keymanagers.Config {
			return keymanagers.Config{Settings: keymanagers.Settings{"client_id": {"keyraft"}, "client_secret": {"secret-of-keyraft"}},
				Endpoints: keymanagers.Endpoints{
					Token: base + realm + "/access_token", Introspect: base + realm + "/introspect",
					Revoke: base + realm + "/token/revoke", Register: base + realm + "/register",
				}}
		},
		Wrong: keymanagers.Settings{"client_secret": {"wrong-secret"}},
		Client: keymanagers.Client{
			GrantTypes: []string{"client_credentials", "authorization_code"}, RedirectURIs: []string{"https://app.example/cb"},
			Scopes: []string{"read"},
			Settings: keymanagers.Settings{
				"token_endpoint_auth_method": {"client_secret_post"}, "access_token_lifetime": {"600"}, "default_scopes": {"read"},
			},
		},
		Changed: func(c *keymanagers.Client) {
			c.RedirectURIs = append(c.RedirectURIs, "https://app.example/cb2")
			c.Settings = keymanagers.Settings{"access_token_lifetime": {"60"}, "default_scopes": {"read"}}
		},
		Foreign: func(_ *testing.T, id string) func() bool {
			return p.WatchField(id, "contacts", []string{"ops@app.example"})
		},
	})
}
