package apitest

import (
	"net/url"
	"strings"
	"testing"
)

// TestNoClientUnderTheIDOfAUser checks that no registration endpoint accepts any spelling of a current or
// former user ID. The error names client_id.
func TestNoClientUnderTheIDOfAUser(t *testing.T) {
	t.Parallel()
	w := &isolationSuite{t: t, node: StartDev(t)}
	w.mustSend("POST", "/admin/v1/tenants", `{"id":"acme","wso2_compatibility":true}`)
	for _, at := range []string{"", "/t/acme"} {
		made := func(name string) string {
			return w.mustSend("POST", at+"/admin/v1/users", `{"username":"`+name+`","password":"correct horse battery staple"}`)["id"].(string)
		}
		id, gone := made("bob"), made("gone")
		w.mustSend("DELETE", at+"/admin/v1/users/"+url.PathEscape(gone), "")
		swapped := strings.Map(func(r rune) rune {
			switch {
			case 'a' <= r && r <= 'z':
				return r - 'a' + 'A'
			case 'A' <= r && r <= 'Z':
				return r - 'A' + 'a'
			}
			return r
		}, id[:21]) + id[21:]
		for what, client := range map[string]string{"a user's id": id, "a deleted user's id": gone, "a user's id in other letters": swapped} {
			if !strings.HasPrefix(client, "-") && !strings.HasPrefix(client, "_") { // else another rule refuses it
				a := w.probe("POST", at+"/admin/v1/clients", `{"client_id":"`+client+`","scope":"read"}`, "Bearer "+w.node.AdminToken())
				if a.Status != 400 || !strings.Contains(a.Body, `"field":"client_id"`) || !strings.Contains(a.Body, "choose another") {
					t.Errorf("%s, in %q: %d %s", what, at, a.Status, a.Body)
				}
			}
		}
		preview := w.probe("POST", at+"/admin/v1/registrations/preview", `{"client_id":"`+id+`"}`, "Bearer "+w.node.AdminToken())
		if !strings.Contains(preview.Body, `"client_id"`) {
			t.Errorf("the preview in %q says nothing: %d %s", at, preview.Status, preview.Body)
		}
		wso2 := w.probe("POST", at+"/keymanager-operations/dcr/register", `{"client_name":"x","ext_param_client_id":"`+id+`","grant_types":["client_credentials"]}`, "Bearer "+w.node.AdminToken())
		if wso2.Status != 400 || !strings.Contains(wso2.Body, "client_id") {
			t.Errorf("the way of WSO2's clients, in %q: %d %s", at, wso2.Status, wso2.Body)
		}
		w.mustSend("POST", at+"/admin/v1/clients", `{"client_id":"customer-portal-client","scope":"read"}`) // as long as a user's id
	}
	status := w.probe("GET", "/admin/v1/cluster/status", "", "Bearer "+w.node.AdminToken())
	if strings.Contains(status.Body, "warnings") {
		t.Errorf("a new cluster has warnings: %s", status.Body)
	}
}
