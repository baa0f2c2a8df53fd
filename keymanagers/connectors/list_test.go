package connectors_test

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors"
	"github.com/keyraft/keyraft/keymanagers/connectors/builtin"
	"github.com/keyraft/keyraft/keymanagers/connectors/plugin"
)

// TestConnectorFieldsAreDocumented checks that each connector field is documented, because forms are generated from
// them, and that secrets are marked.
func TestConnectorFieldsAreDocumented(t *testing.T) {
	t.Parallel()
	kinds := []string{"text", "url", "select", "multiple", "flag", "number"}
	types := map[string]bool{}
	for _, v := range connectors.List(&plugin.Host{}) {
		assert.NotEmpty(t, v.Type)
		assert.False(t, types[v.Type])
		assert.NotEmpty(t, v.DisplayName)
		require.NotNil(t, reflect.TypeOf(v.Prototype), v.Type) // the prototype itself is a nil pointer
		assert.NotNil(t, v.New)
		types[v.Type] = true

		for _, form := range [][]keymanagers.Field{v.Connection, v.Application} {
			names := map[string]bool{}
			for _, f := range form {
				assert.NotEmpty(t, f.Name, v.Type)
				assert.False(t, names[f.Name], v.Type)
				assert.NotEmpty(t, f.Label, v.Type)
				assert.Contains(t, kinds, f.Kind, v.Type)
				names[f.Name] = true

				hidden := strings.HasSuffix(strings.ToLower(f.Name), "secret") || strings.HasSuffix(strings.ToLower(f.Name), "password") ||
					strings.HasSuffix(f.Name, "_token") || slices.Contains([]string{"apiKey", "private_key"}, f.Name)
				assert.Equal(t, hidden, f.Secret, "%s: %q", v.Type, f.Name)
				if (f.Kind == "select") != (len(f.Values) > 0) && f.Kind != "multiple" && v.Type != "plugin" {
					t.Errorf("%s: field %q: kind %s with values %v", v.Type, f.Name, f.Kind, f.Values)
				}
				for _, value := range f.Default {
					if len(f.Values) > 0 && !slices.Contains(f.Values, value) {
						t.Errorf("%s: field %q: the default %q is not allowed", v.Type, f.Name, value)
					}
				}
			}
		}
	}

	for _, want := range []string{
		"oidc", "keycloak", "wso2is", "wso2is7", "okta", "entra", "forgerock", "openam", "auth0", "pingfederate", "plugin",
	} {
		assert.True(t, types[want], "no vendor %q", want)
	}
}

// The portal finds a translation by its English text, so a changed name, label or help leaves a stale one behind.
func TestPortalTranslatesOnlyTextsThatConnectorsDeclare(t *testing.T) {
	t.Parallel()
	declared := map[string]bool{}
	for _, v := range append(connectors.List(&plugin.Host{}), builtin.Vendor(builtin.Config{})) {
		declared[v.DisplayName] = true
		for _, f := range slices.Concat(v.Connection, v.Application) {
			declared[f.Label], declared[f.Help] = true, true
		}
	}
	delete(declared, "")
	for _, lang := range i18n.Languages()[1:] {
		file := "web/portal/src/text/" + lang + "-connectors.json"
		data, err := os.ReadFile("../../" + file)
		require.NoError(t, err)
		var translated map[string]string
		require.NoError(t, json.Unmarshal(data, &translated))
		for text := range translated {
			assert.True(t, declared[text], "%s translates %q, which no connector declares", file, text)
		}
	}
}
