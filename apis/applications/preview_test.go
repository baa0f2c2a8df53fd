package applications_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/validation"
)

// TestPreviewReportsErrorsWithoutCallingTheServer checks that a preview reports a key manager's options and each
// line's errors without calling it. Creating the key must fail with the same first error.
func TestPreviewReportsErrorsWithoutCallingTheServer(t *testing.T) {
	t.Parallel()
	s := newTestEnv(t)
	s.nextFault = func() string { t.Error("the key manager was called"); return "down" }
	s.node.MustPropose(t, &command.PutKeyManager{KeyManager: &state.KeyManager{
		Tenant: "default", Name: "strict", Type: "shelf", Issuer: "https://strict.example", Registration: true,
		GrantTypes: []string{"client_credentials", "refresh_token", "authorization_code"},
	}})
	dev := &applications.Developer{Tenant: "default", Owner: "ann"}
	app, err := s.apps.Create(t.Context(), s.view(), dev, &applications.Input{Name: "Shop"})
	require.NoError(t, err)
	in := &applications.KeyInput{KeyManager: "strict", KeyType: applications.Production,
		GrantTypes: []string{"refresh_token", "password"}, RedirectURIs: []string{"https://a.example/cb", "a.example/cb", "http://a.example/cb"}}
	p, err := s.apps.PreviewKey(t.Context(), s.view(), dev, app, in)
	require.NoError(t, err)
	names := func(errs []*validation.FieldError) (out []string) {
		for _, f := range errs {
			out = append(out, f.Field)
		}
		return out
	}
	assert.Equal(t, []string{"grant_types", "redirect_uris[1]"}, names(p.Problems))
	assert.Equal(t, []string{"grant_types", "redirect_uris[2]"}, names(p.Warnings))
	_, err = s.apps.GenerateKey(t.Context(), s.view(), dev, app, in)
	var first *validation.FieldError
	require.ErrorAs(t, err, &first)
	assert.Equal(t, p.Problems[0].Error(), first.Error())

	in.GrantTypes = slices.Repeat([]string{"password"}, 10_000)
	in.RedirectURIs = slices.Repeat([]string{"http:"}, 10_000)
	p, err = s.apps.PreviewKey(t.Context(), s.view(), dev, app, in)
	require.NoError(t, err, "too long lists")
	require.Len(t, p.Problems, 2, "too long lists")
	assert.LessOrEqual(t, len(p.Warnings), 200, "too long lists")
}
