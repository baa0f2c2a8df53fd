package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const cataloguePath = "/devportal/v1/apis"

// newCatalogueFixture has the API tasks with its document, and returns an administrator and the developer alice.
func newCatalogueFixture(t *testing.T) (s *fixture, admin, alice *Client) {
	s = newFixture(t)
	admin = adminOf(t, s.node)
	admin.expectJSON(200, "PATCH", "/admin/v1/clients/web", object{"scope": "openid keyraft:applications", "skip_consent": true})
	admin.expectJSON(200, "POST", apiImports, object{"document": tasksDocument, "audience": []string{"https://work.example"}})
	b := s.newBrowser()
	p := b.SubmitForm(t, b.Open(t, authorizePath("scope", "openid keyraft:applications")), "username", "alice", "password", phrase)
	return s, admin, NewClient(t, admin.BaseURL, "Bearer "+text(s.redeem(200, callbackParams(t, p).Get("code")), "access_token"))
}

func TestAHiddenAPIIsLikeOneThatDoesNotExist(t *testing.T) {
	t.Parallel()
	s, admin, alice := newCatalogueFixture(t)
	admin.Expect(200, "PATCH", "/admin/v1/apis/tasks", object{"visibility": "subscribers", "subscription": "self_service"})
	app := alice.Expect(201, "POST", "/devportal/v1/applications", object{"name": "Shop"}).Field("id")
	at := "/devportal/v1/applications/" + app
	admin.Expect(200, "PATCH", "/admin/v1/tenants/default", object{"wso2_compatibility": true})
	pat := s.createAPIDeveloper("pat")
	refusals := func(name string) (all []string) {
		for _, r := range []struct {
			who          *Client
			status       int
			method, path string
			body         any
		}{
			{alice, 404, "GET", cataloguePath + "/" + name, nil},
			{alice, 404, "GET", cataloguePath + "/" + name + "/document", nil},
			{alice, 400, "POST", "/devportal/v1/subscriptions", object{"application": app, "api": name}},
			{alice, 400, "POST", "/api/am/devportal/v3/subscriptions", object{"applicationId": app, "apiId": name}},
			{alice, 400, "POST", at + "/api-keys", object{"apis": []string{name}}},
			{pat, 404, "GET", "/admin/v1/apis/" + name, nil},
			{pat, 404, "GET", "/admin/v1/apis/" + name + "/confirmation", nil},
			{pat, 404, "PATCH", "/admin/v1/apis/" + name, object{"version": "2"}},
		} {
			answer := r.who.Expect(r.status, r.method, r.path, r.body)
			all = append(all, answer.Field("detail")+answer.Field("description"))
		}
		return all
	}
	assert.Equal(t, refusals("none"), refusals("tasks"))
	for _, list := range []string{cataloguePath, cataloguePath + "?search=tasks", "/api/am/devportal/v3/apis", at + "/apis"} {
		assert.NotContains(t, alice.Expect(200, "GET", list, nil).Body, "tasks", list)
	}
	assert.Empty(t, pat.listAll("/admin/v1/apis?limit=5", "name"))
	machine := s.createMachine("worker", object{"resources": []string{"https://work.example"}})
	refusal := machine.Expect(400, "POST", "/oauth2/token", "grant_type=client_credentials&resource=https://work.example").Body
	assert.Contains(t, refusal, "the API with this audience needs an active subscription that covers this caller")

	admin.Expect(200, "GET", cataloguePath+"/tasks", nil)
	admin.Expect(200, "PATCH", "/admin/v1/apis/tasks", object{"owner": "pat", "contact_email": "pat@example.com"})
	assert.Equal(t, []string{"tasks"}, pat.listAll("/admin/v1/apis?limit=5", "name"))
	pat.Expect(201, "POST", "/admin/v1/subscriptions", object{"api": "tasks", "application": app, "state": "blocked"})
	assert.Equal(t, "pat@example.com", alice.Expect(200, "GET", cataloguePath+"/tasks", nil).Field("contact_email"))
}

func TestAnAPIStaysHiddenWhenItsRoleIsDeleted(t *testing.T) {
	t.Parallel()
	s, admin, alice := newCatalogueFixture(t)
	const path = "/admin/v1/apis/tasks"
	toResellers := object{"visibility": "roles", "visible_roles": []string{"reseller"}}
	admin.Expect(400, "PATCH", path, toResellers)
	s.create("roles", object{"name": "reseller"})
	for _, bad := range []object{
		{"visibility": "roles"}, {"visibility": "nobody"}, {"visible_roles": []string{"reseller"}},
		{"visibility": "subscribers", "subscription": "open"}, {"contact_url": "javascript:alert(1)"}, {"contact_email": "Pat <p@example.com>"},
		{"documentation_url": "https://me:secret@example.com"}, {"description": strings.Repeat("x", 64<<10+1)},
	} {
		admin.Expect(400, "PATCH", path, bad)
	}
	admin.Expect(200, "PATCH", path, toResellers)
	alice.Expect(404, "GET", cataloguePath+"/tasks", nil)
	id := admin.listAll("/admin/v1/users?username=alice", "id")[0]
	admin.Expect(200, "PATCH", "/admin/v1/users/"+id, object{"roles": []string{"reseller"}})
	assert.NotContains(t, alice.Expect(200, "GET", cataloguePath+"/tasks", nil).Body, "reseller")
	admin.Expect(409, "DELETE", "/admin/v1/roles/reseller", nil)
	admin.Expect(204, "DELETE", "/admin/v1/roles/reseller?force=true", nil)
	alice.Expect(404, "GET", cataloguePath+"/tasks", nil)
}

func TestARestrictedProjectIsImportedWithItsRoles(t *testing.T) {
	t.Parallel()
	_, admin, alice := newCatalogueFixture(t)
	const project = "type: api\ndata: {name: hr, version: v1, context: /hr, visibility: RESTRICTED, visibleRoles: [Internal/staff], " +
		"operations: [{verb: GET, target: /*}]}"
	admin.Expect(200, "POST", apiImports, object{"document": project})
	assert.Contains(t, admin.Expect(200, "GET", "/admin/v1/apis/hr", nil).Body, `"visibility":"roles","visible_roles":["Internal/staff"]`)
	alice.Expect(404, "GET", cataloguePath+"/hr", nil)
	admin.Expect(200, "POST", apiImports, object{"document": project, "visibility": "all"})
	assert.Equal(t, "unchanged", admin.Expect(200, "POST", apiImports, object{"document": project}).Field("result"))
	alice.Expect(200, "GET", cataloguePath+"/hr", nil)
	alice.Expect(404, "GET", cataloguePath+"/hr/document", nil)
}

func TestADocumentFollowsItsAPI(t *testing.T) {
	t.Parallel()
	s, admin, alice := newCatalogueFixture(t)
	const path, document = "/admin/v1/apis/tasks", cataloguePath + "/tasks/document"
	next := object{"document": tasksDocument + "\ntags: [{name: urgent}]"}
	assert.Equal(t, "updated", admin.Expect(200, "POST", apiImports, next).Field("result"))
	assert.Equal(t, "unchanged", admin.Expect(200, "POST", apiImports, next).Field("result"))
	admin.Expect(200, "PATCH", path, object{"address": "https://new.example/v1"})
	got := alice.Expect(200, "GET", document, nil)
	assert.Contains(t, got.Body, "urgent")
	assert.Contains(t, got.Body, "https://new.example/v1")
	assert.Equal(t, `attachment; filename="tasks.openapi.json"`, got.Header.Get("Content-Disposition"))
	assert.NotContains(t, alice.Expect(200, "GET", cataloguePath, nil).Body, "operations")

	admin.Expect(204, "DELETE", path, nil)
	s.create("apis", object{"name": "tasks"})
	alice.Expect(404, "GET", document, nil)
	admin.Expect(204, "DELETE", path+"?purge=true", nil)
	admin.Expect(200, "POST", path+"/undelete", nil)
	admin.Expect(200, "PATCH", path, object{"enabled": true})
	assert.Equal(t, got.Body, alice.Expect(200, "GET", document, nil).Body)
}
