package apply

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestExportLeavesOutWhatNeedsAMissingClient(t *testing.T) {
	t.Parallel()
	call := newFakeCluster(t, map[string]string{
		"/devportal/v1/applications": `{"items":[{"id":"app","name":"Private","owner":"alice"}]}`,
		"/admin/v1/agents":           `{"items":[{"client_id":"stopped","status":"stopped"},{"client_id":"active","status":"active"}]}`,
		"/admin/v1/clients": `{"items":[{"client_id":"stopped"},{"client_id":"active"},{"client_id":"key","application":"app"},
			{"client_id":"document","client_id_metadata_document":true},{"client_id":"shared","shared_by":"other"},
			{"client_id":"a","access_token_encrypted_for":"b"},{"client_id":"b","access_token_encrypted_for":"key"},
			{"client_id":"c","access_token_encrypted_for":"active"}]}`,
		"/admin/v1/trusted-issuers": `{"items":[{"name":"listed","clients":["stopped"]},
			{"name":"mapped","client_id":"c","client_mapping":[{"client_id":"stopped"}]}]}`,
		"/admin/v1/cross-app-rules": `{"items":[{"name":"chain","client_id":"a"},{"name":"deleted","client_id":"gone"},
			{"name":"document","client_id":"document"},{"name":"good","client_id":"active"},{"name":"off","client_id":"stopped","enabled":false},
			{"name":"sso","client_id":"c","sso_client_id":"shared"}]}`,
		ownershipsPath: `{"items":[{"name":"Client/stopped"},{"name":"Client/c"},{"name":"CrossAppRule/sso"}]}`,
	})

	for _, c := range []struct {
		kinds      []string
		want       string
		dependents int
	}{
		{
			[]string{kindClient, kindAgent, "TrustedIssuer", "CrossAppRule"},
			"Client c, Agent active, TrustedIssuer listed, CrossAppRule good, CrossAppRule off, Keep Agent/stopped, Keep CrossAppRule/sso", 7,
		},
		{[]string{"CrossAppRule"}, "CrossAppRule good, CrossAppRule off, Keep CrossAppRule/sso", 4},
	} {
		export, err := NewExport(t.Context(), call, ExportOptions{Tenant: defaultTenant, Kinds: c.kinds})
		require.NoError(t, err)

		var names []string
		for _, doc := range export.Documents {
			names = append(names, doc.Kind+" "+doc.Name)
			if doc.Name == "listed" && formatValue(doc.Spec["clients"]) != `["stopped"]` { // an empty list admits every client
				t.Errorf("the issuer's clients are %v", doc.Spec["clients"])
			}
		}
		assert.Equal(t, c.want, strings.Join(names, ", "), "%v", c.kinds)

		const chain = `cross-app rule "chain", because it names the client "a", which is left out or deleted`
		require.Len(t, export.Dependents, c.dependents, "%v", c.kinds)
		assert.Contains(t, export.Dependents, chain, "%v", c.kinds)

		text, err := json.Marshal(export)
		require.NoError(t, err)
		f, err := loadText(string(text))
		require.NoError(t, err)
		assert.True(t, f.kept[identity{defaultTenant, "CrossAppRule/sso"}], "%v", c.kinds)
	}
}

// A Keep document with a mistake would protect nothing, and --prune would delete the object.
func TestKeepNeedsKindAndName(t *testing.T) {
	t.Parallel()
	for _, members := range []string{"name: bot", "name: Agnet/bot", "name: Agent/", "name: Agent/bot, spec: {a: b}"} {
		_, err := loadText("{kind: Keep, " + members + "}")
		assert.ErrorContains(t, err, "KIND/NAME", members)
	}
}

func TestExportNamesTheRestrictionsThatItLeavesOut(t *testing.T) {
	t.Parallel()
	call := newFakeCluster(t, map[string]string{
		"/admin/v1/apis":   `{"items":[{"name":"orphan","key_managers":[],"enabled":true}]}`,
		"/admin/v1/agents": `{"items":[{"client_id":"bot","status":"stopped"}]}`,
		"/admin/v1/clients": `{"items":[{"client_id":"own","enabled":false},{"client_id":"free","self_registered":true,"enabled":true},
			{"client_id":"blocked","client_id_metadata_document":true,"enabled":false},
			{"client_id":"staff","client_id_metadata_document":true,"only_roles":["staff"]}]}`,
	})
	export, err := NewExport(t.Context(), call, ExportOptions{Tenant: defaultTenant, Kinds: []string{kindAPI, kindClient, kindAgent}})
	require.NoError(t, err)
	assert.Equal(t, []string{`client "blocked" is disabled`, `client "staff" has only_roles`, `agent "bot" is stopped`}, export.Restrictions)
	assert.Equal(t, false, export.Documents[0].Spec["enabled"])
}
