package clients_test

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// TestPreviewListsEveryProblem checks that a preview reports every violation with its field and line, and
// registers nothing. A real registration reports only the first violation.
func TestPreviewListsEveryProblem(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	view := k.view
	for _, id := range []string{"web", "made"} { // "made" stands for an ID that is not generated yet
		_, err := k.registry.Create(t.Context(), view(), "default", &clients.Registration{ClientID: id})
		require.NoError(t, err)
	}

	old := view().Client("default", "web")
	service := []string{"client_credentials"}
	for _, tt := range []struct {
		name               string
		old                *state.Client
		reg                clients.Registration
		problems, warnings []string
	}{
		{"nothing", nil, clients.Registration{}, nil, nil},
		{"a taken id, two lines of three, and a word that is no grant", nil, clients.Registration{
			ClientID: "web", GrantTypes: []string{"telepathy"},
			RedirectURIs: []string{"https://a.example/cb", "a.example/cb", "http://a.example/cb"},
		}, []string{"client_id", "grant_types", "redirect_uris[1]", "redirect_uris[2]"}, []string{"redirect_uris[2]"}},
		{"a public client that asks for itself", nil, clients.Registration{AuthMethod: "none", GrantTypes: service}, []string{"grant_types"}, nil},
		{"implicit without a callback", nil, clients.Registration{GrantTypes: []string{"implicit"}, ResponseTypes: []string{"id_token"}},
			[]string{"redirect_uris"}, []string{"grant_types"}},
		{"a callback at localhost", nil, clients.Registration{GrantTypes: service, RedirectURIs: []string{"http://localhost:3000/cb"}},
			nil, []string{"redirect_uris[0]"}},
		{"a change that keeps the id", old, clients.Registration{ClientID: "web", GrantTypes: service}, nil, nil},
		{"a change of the id", old, clients.Registration{ClientID: "web2", GrantTypes: service}, []string{"client_id"}, nil},
		{"what only the tenant forbids", nil,
			clients.Registration{GrantTypes: service, AccessTokenLifetime: new(clients.Seconds(clients.NeverExpires))},
			[]string{"access_token_lifetime"}, nil},
	} {
		before := view().Index()
		got, err := k.registry.PreviewRegistration(view(), "default", tt.old, &tt.reg, clients.Secret{})
		require.NoError(t, err, tt.name)
		assert.Empty(t, cmp.Diff(tt.problems, fieldNames(got.Problems), cmpopts.EquateEmpty()), tt.name)
		assert.Empty(t, cmp.Diff(tt.warnings, fieldNames(got.Warnings), cmpopts.EquateEmpty()), tt.name)
		assert.Equal(t, before, view().Index(), "%s: the state has changed", tt.name)
	}
}

// TestPreviewAgreesWithTheWrite checks that a create or update succeeds if its preview has no errors, and otherwise fails
// with an error that the preview lists.
func TestPreviewAgreesWithTheWrite(t *testing.T) {
	t.Parallel()
	k := newRegistryEnv(t)
	random := rand.New(rand.NewPCG(1, 2))
	choices := map[string][]string{
		"client_id":                           {`""`, `"made"`, `"x y"`, `"web"`},
		"grant_types":                         {`["client_credentials"]`, `["authorization_code","refresh_token"]`, `["implicit"]`, `["telepathy"]`, `[]`},
		"redirect_uris":                       {`["https://a.example/cb"]`, `["http://localhost/cb","a"]`, `["com.example.app:/cb"]`, `[]`},
		"application_type":                    {`"web"`, `"native"`, `"toaster"`},
		"token_endpoint_auth_method":          {`"none"`, `"client_secret_basic"`, `"client_secret_jwt"`, `"private_key_jwt"`},
		"client_secret_post_allowed":          {`true`, `false`},
		"scope":                               {`"read write"`, `"a  b"`, `""`},
		"access_token_lifetime":               {`-1`, `0`, `60`, `1000000000000`},
		"jwks":                                {`{}`, `{"keys":[]}`},
		"jwks_uri":                            {`"http://10.0.0.1/k"`, `"https://a.example/k"`},
		"access_token_encrypted_for":          {`"made"`, `"nobody"`},
		"access_token_encrypted_response_alg": {`"RSA-OAEP-256"`, `"x"`},
	}
	secrets := []clients.Secret{{}, {}, {Text: "short"}, {Text: strings.Repeat("a", 30)}, {SHA256: "zz"}, {SHA256: strings.Repeat("ab", 32)}}
	members := slices.Sorted(maps.Keys(choices))

	for range 1000 {
		in := map[string]json.RawMessage{}
		for range random.IntN(5) {
			name := members[random.IntN(len(members))]
			in[name] = json.RawMessage(choices[name][random.IntN(len(choices[name]))])
		}
		reg, err := clients.RegistrationOf(in)
		require.NoError(t, err)

		has, old := secrets[random.IntN(len(secrets))], (*state.Client)(nil)
		if all := k.view().ListClients("default", "", 1000); len(all) > 0 && random.IntN(2) == 0 {
			old, has = all[random.IntN(len(all))], clients.Secret{}
		}

		p, err := k.registry.PreviewRegistration(k.view(), "default", old, reg, has)
		require.NoError(t, err)
		if old != nil {
			_, err = k.registry.Update(t.Context(), k.view(), "default", old.GetId(), reg, 0)
		} else {
			_, err = k.registry.ImportClient(t.Context(), k.view(), "default", reg, has)
		}

		var first *validation.FieldError
		switch {
		case errors.Is(err, command.Exists):
			first = &validation.FieldError{Field: "client_id"}
		case err != nil && !errors.As(err, &first):
			t.Fatal(err)
		}

		assert.Equal(t, err == nil, len(p.Problems) == 0, "%s of %q: %v, but the preview says %q", in, old.GetId(), err, fieldNames(p.Problems))
		if first != nil {
			assert.Contains(t, fieldNames(p.Problems), first.Field, "%s of %q", in, old.GetId())
		}
	}
}

func fieldNames(of []*validation.FieldError) (names []string) {
	for _, f := range of {
		names = append(names, f.Field)
	}
	return names
}
