package api

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

// TestNoClientUnderTheIDOfAUser checks that no registration endpoint accepts any spelling of a current or
// former user ID. The error names client_id.
func TestNoClientUnderTheIDOfAUser(t *testing.T) {
	t.Parallel()

	w := &isolationSuite{t: t, node: apitest.StartDev(t)}
	w.mustSend("POST", "/admin/v1/tenants", `{"id":"acme","wso2_compatibility":true}`)

	for _, at := range []string{"", "/t/acme"} {
		createUser := func(name string) string {
			return w.mustSend("POST", at+"/admin/v1/users", `{"username":"`+name+`","password":"correct horse battery staple"}`)["id"].(string)
		}
		id, deletedUser := createUser("bob"), createUser("gone")
		w.mustSend("DELETE", at+"/admin/v1/users/"+url.PathEscape(deletedUser), "")
		swapped := strings.Map(func(r rune) rune {
			switch {
			case 'a' <= r && r <= 'z':
				return r - 'a' + 'A'
			case 'A' <= r && r <= 'Z':
				return r - 'A' + 'a'
			}
			return r
		}, id[:21]) + id[21:]

		for what, client := range map[string]string{
			"a user's id": id, "a deleted user's id": deletedUser, "a user's id in other letters": swapped,
		} {
			if !strings.HasPrefix(client, "-") && !strings.HasPrefix(client, "_") { // else another rule refuses it
				a := w.probe("POST", at+"/admin/v1/clients", `{"client_id":"`+client+`","scope":"read"}`, "Bearer "+w.node.AdminToken())
				assert.Equal(t, 400, a.Status, "%s, in %q: %s", what, at, a.Body)
				assert.Contains(t, a.Body, `"field":"client_id"`, "%s, in %q", what, at)
				assert.Contains(t, a.Body, "choose another", "%s, in %q", what, at)
			}
		}

		preview := w.probe("POST", at+"/admin/v1/registrations/preview", `{"client_id":"`+id+`"}`, "Bearer "+w.node.AdminToken())
		assert.Contains(t, preview.Body, `"client_id"`, "the preview in %q says nothing: %d", at, preview.Status)

		wso2 := w.probe("POST", at+"/keymanager-operations/dcr/register",
			`{"client_name":"x","ext_param_client_id":"`+id+`","grant_types":["client_credentials"]}`, "Bearer "+w.node.AdminToken())
		assert.Equal(t, 400, wso2.Status, "the way of WSO2's clients, in %q: %s", at, wso2.Body)
		assert.Contains(t, wso2.Body, "client_id", "the way of WSO2's clients, in %q", at)

		w.mustSend("POST", at+"/admin/v1/clients", `{"client_id":"customer-portal-client","scope":"read"}`) // as long as a user's id
	}

	status := w.probe("GET", "/admin/v1/cluster/status", "", "Bearer "+w.node.AdminToken())
	assert.NotContains(t, status.Body, "warnings", "a new cluster has warnings")
}
