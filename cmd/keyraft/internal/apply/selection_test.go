package apply

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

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
		"/admin/v1/trusted-issuers": `{"items":[{"issuer":"listed","clients":["stopped"]},
			{"issuer":"mapped","client_id":"c","client_mapping":[{"client_id":"stopped"}]}]}`,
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
		if got := strings.Join(names, ", "); got != c.want {
			t.Errorf("%v: the export has %s", c.kinds, got)
		}
		const chain = `cross-app rule "chain", because it names the client "a", which is left out or deleted`
		if len(export.Dependents) != c.dependents || !slices.Contains(export.Dependents, chain) {
			t.Errorf("%v: the export reports %q", c.kinds, export.Dependents)
		}
		text, err := json.Marshal(export)
		require.NoError(t, err)
		f, err := loadText(string(text))
		require.NoError(t, err)
		if !f.kept[identity{defaultTenant, "CrossAppRule/sso"}] {
			t.Errorf("%v: the JSON form keeps %v", c.kinds, f.kept)
		}
	}
}

// A Keep document with a mistake would protect nothing, and --prune would delete the object.
func TestKeepNeedsKindAndName(t *testing.T) {
	t.Parallel()
	for _, members := range []string{"name: bot", "name: Agnet/bot", "name: Agent/", "name: Agent/bot, spec: {a: b}"} {
		if _, err := loadText("{kind: Keep, " + members + "}"); err == nil || !strings.Contains(err.Error(), "KIND/NAME") {
			t.Errorf("%s: %v", members, err)
		}
	}
}
