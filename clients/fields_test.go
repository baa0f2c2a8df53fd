package clients

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/docs"
	"github.com/keyraft/keyraft/internal/validation"
)

// TestEveryRegistrationFieldIsDocumentedAndChecked checks that every field of Registration is documented, and that its
// rule rejects an invalid value.
func TestEveryRegistrationFieldIsDocumentedAndChecked(t *testing.T) {
	t.Parallel()
	document, err := docs.OpenAPI()
	require.NoError(t, err)
	var api struct {
		Components struct {
			Schemas map[string]struct{ Properties map[string]any }
		}
	}
	require.NoError(t, json.Unmarshal(document, &api))
	documented := api.Components.Schemas["ClientRegistration"].Properties

	for i, f := range clientFields() {
		if f.name != "-" && documented[f.name] == nil {
			t.Errorf("%s is missing from ClientRegistration in docs/openapi/clients.yaml", f.name)
		}
		if f.rule == "" {
			continue
		}
		r := &Registration{ClientID: "app", GrantTypes: []string{}}
		reflect.ValueOf(r).Elem().Field(i).SetString("\x00")
		_, err := r.toClient("default", nil, nil)
		invalid := new(validation.FieldError)
		require.ErrorAs(t, err, &invalid, "%s: %q", f.name, f.rule)
		assert.Equal(t, f.name, invalid.Field, "%s: %q", f.name, f.rule)
	}
}
