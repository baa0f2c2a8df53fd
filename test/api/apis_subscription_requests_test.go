package api

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func (s *fixture) signInAsDeveloper(name string, members object) *Client {
	s.t.Helper()
	members["username"], members["password"], members["roles"] = name, phrase, []string{"developer"}
	s.create("users", members)
	const scope = "keyraft:applications"
	tool := s.createMachine("tool-"+name, object{"grant_types": []string{"password"}, "scope": scope, "skip_consent": true})
	return s.As("Bearer " + passwordGrant(tool, name, scope).Field("access_token"))
}

func (s *fixture) pathOfUser(name string) string {
	s.t.Helper()
	return "users/" + s.Expect(200, "GET", "/admin/v1/users?username="+name, nil).JSON["items"].([]any)[0].(object)["id"].(string)
}

func TestARequestShowsWhoAsksAndCanBeDeclined(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pia := s.createAPIDeveloper("pia")
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders", "sandbox": true})
	s.confirmAPIs("orders")
	s.create("groups", object{"name": "acme"})
	ann := s.signInAsDeveloper("ann", object{"groups": []string{"acme"}})
	bob := s.signInAsDeveloper("bob", object{"name": "Bob Lee", "email": "bob@acme.example", "groups": []string{"acme"}})
	app := ann.Expect(201, "POST", "/devportal/v1/applications", object{"name": "Shop", "groups": []string{"acme"}}).Field("id")
	bob.Expect(400, "POST", subscriptions, object{"application": app, "api": "orders", "message": "a\x1b[2J"})
	id := bob.Expect(201, "POST", subscriptions, object{"application": app, "api": "orders", "message": "For tea"}).Field("id")
	at := "/admin/v1/subscriptions/" + id
	assert.Subset(t, pia.Expect(200, "GET", at, nil).JSON, object{
		"requester": object{"username": "bob", "name": "Bob Lee", "email": "bob@acme.example"}, "groups": []any{"acme"}, "message": "For tea",
	})

	pia.Expect(400, "PATCH", at, object{"state": "active", "reason": "Welcome"})
	pia.Expect(200, "PATCH", at, object{"state": "declined", "reason": "No contract"})
	assert.Subset(t, ann.Expect(200, "GET", subscriptions+"/"+id, nil).JSON, object{"state": "declined", "reason": "No contract"})
	assert.Empty(t, pia.Expect(200, "GET", "/admin/v1/subscriptions?state=requested", nil).JSON["items"])

	again := ann.Expect(200, "POST", subscriptions, object{"application": app, "api": "orders"}).JSON
	assert.Subset(t, again, object{"state": "requested", "requester": object{"username": "ann"}})
	assert.NotContains(t, again, "reason")
	pia.Expect(200, "PATCH", at, object{"state": "active", "key_type": "SANDBOX"})
	declined := pia.Expect(200, "PATCH", at, object{"state": "declined", "reason": "Test first"}).JSON
	assert.Subset(t, declined, object{"state": "active", "key_type": "SANDBOX", "reason": "Test first"})
	assert.NotContains(t, declined, "production_requested")
	pia.Expect(409, "PATCH", at, object{"state": "declined"})
}

func TestAGroupOwnsAnAPI(t *testing.T) {
	t.Parallel()
	const orders = "/admin/v1/apis/orders"
	s := newFixture(t)
	pia, tom := s.createAPIDeveloper("pia"), s.createAPIDeveloper("tom")
	s.create("groups", object{"name": "shop"})
	pia.Expect(201, "POST", "/admin/v1/scopes", object{"name": "orders:read", "api": "orders"})
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders"})
	pia.Expect(403, "PATCH", orders, object{"owner": "group shop"})
	s.Expect(400, "PATCH", orders, object{"owner": "group none"})
	s.patch(s.pathOfUser("pia"), 200, `{"groups":["shop"]}`)
	pia.Expect(200, "PATCH", orders, object{"owner": "group shop"})
	tom.Expect(403, "PATCH", orders, object{"description": "Tea"})

	s.patch(s.pathOfUser("tom"), 200, `{"groups":["shop"]}`)
	s.Expect(204, "DELETE", "/admin/v1/"+s.pathOfUser("pia"), nil)
	assert.Equal(t, "group shop", tom.Expect(200, "PATCH", orders, object{"description": "Tea"}).Field("owner"))
	tom.Expect(200, "PATCH", "/admin/v1/scopes/orders:read", object{"description": "Read"})
	tom.subscribe("orders", object{"client_id": "web"})
	s.Expect(409, "DELETE", "/admin/v1/groups/shop", nil)
	tom.Expect(204, "DELETE", orders, nil)
	assert.Equal(t, "group shop", tom.Expect(200, "POST", orders+"/undelete", nil).Field("owner"))
}

func TestBothSidesOfARequestGetAMail(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	s.create("groups", object{"name": "shop"})
	s.addUser("root", object{"roles": []string{"admin"}})
	s.addUser("pia", object{"roles": []string{"api-developer"}})
	s.addUser("tom", object{"roles": []string{"api-developer"}, "groups": []string{"shop"}})
	s.addUser("clerk", object{"groups": []string{"shop"}})
	ann := s.signInAsDeveloper("ann", object{"email": "ann@example.com"})
	app := path.Base(ann.createApp("Shop"))
	for _, tt := range []struct{ owner, approver, answer, subject string }{
		{"pia", "pia", "active", "is approved"}, {"group shop", "tom", "declined", "was declined"}, {"", "root", "active", "is approved"},
	} {
		s.create("apis", object{"name": "of-" + tt.approver, "owner": tt.owner})
		request := object{"application": app, "api": "of-" + tt.approver}
		id := ann.Expect(201, "POST", subscriptions, request).Field("id")
		ann.Expect(200, "POST", subscriptions, request)
		assert.Equal(t, "/portal/subscriptions", s.nextLink(tt.approver+"@example.com", "A request for your API of-"+tt.approver))
		s.Expect(200, "PATCH", "/admin/v1/subscriptions/"+id, object{"state": tt.answer})
		assert.Equal(t, "/portal/applications/"+app, s.nextLink("ann@example.com", tt.subject))
	}
	s.expectNoMail("root@example.com", "pia@example.com", "tom@example.com", "clerk@example.com", "ann@example.com")
}

func TestAnApprovalForTheSandboxIsMailedAsSuch(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	ann := s.signInAsDeveloper("ann", object{"email": "ann@example.com"})
	s.create("apis", object{"name": "ord-2", "title": "Orders", "version": "v2", "sandbox": true})
	asked := ann.Expect(201, "POST", subscriptions, object{"application": path.Base(ann.createApp("Shop")), "api": "ord-2"})
	assert.Equal(t, "Orders v2", asked.Field("api_title"))

	s.Expect(200, "PATCH", "/admin/v1/subscriptions/"+asked.Field("id"), object{"state": "active", "key_type": "SANDBOX"})
	mail := s.smtp.Next(t, "ann@example.com")
	assert.Regexp(t, "^Your request for Orders v2 at .* is approved for the sandbox only$", mail.Subject)
	assert.Contains(t, mail.Body, "production keys are refused")
}

func TestAnAPIDeveloperSubscribesAnApplicationByItsName(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	pia := s.createAPIDeveloper("pia")
	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "orders"})
	s.confirmAPIs("orders")
	ann, bob := s.signInAsDeveloper("ann", object{}), s.signInAsDeveloper("bob", object{})
	shop := path.Base(ann.createApp("Shop"))
	bob.createApp("Shop 2")
	ann.createApp("Till")
	bob.createApp("Till")
	subscribe := func(status int, name string) object {
		return pia.Expect(status, "POST", "/admin/v1/subscriptions", object{"api": "orders", "application_name": name}).JSON
	}

	assert.Contains(t, subscribe(400, "Till")["detail"], "several applications")
	assert.Contains(t, subscribe(400, "Sho")["detail"], "no application")
	pia.Expect(400, "POST", "/admin/v1/subscriptions", object{"api": "orders", "application_name": "Shop 2", "application": shop})
	late := path.Base(bob.createApp("Late"))
	bob.createApp("SHOP")
	assert.Contains(t, subscribe(400, "shop")["detail"], "several applications")
	assert.Equal(t, shop, subscribe(201, "Shop")["application"])
	assert.Equal(t, late, subscribe(201, "late")["application"])
}

func TestAdministratorsGetAMailWhenAnAPIWaits(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	const root = "root@example.com"
	s := newSignUpFixture(t, `{"grant_types":["password","client_credentials"]}`)
	s.addUser("root", object{"roles": []string{"admin"}})
	pia, tom := s.createAPIDeveloper("pia"), s.createAPIDeveloper("tom")
	s.create("apis", object{"name": "of-the-administrator"})

	pia.Expect(201, "POST", "/admin/v1/apis", object{"name": "evil.example"})
	mail := s.smtp.Next(t, root)
	assert.Contains(t, mail.Body, "created the API “evil[.]example”")
	assert.NotContains(t, mail.Subject+mail.Body, "evil.example")
	assert.NotContains(t, mail.Subject, "evil")

	pia.Expect(200, "PATCH", "/admin/v1/apis/evil.example", object{"context": "/still-waiting"})
	s.confirmAPIs("evil.example")
	pia.Expect(200, "PATCH", "/admin/v1/apis/evil.example", object{"description": "This needs nobody"})
	pia.Expect(200, "PATCH", "/admin/v1/apis/evil.example", object{"context": "/orders"})
	assert.Equal(t, "/portal", s.nextLink(root, "A change of an API"))

	const perHour = 20
	for i := range 2*perHour + 5 {
		pia.Expect(201, "POST", "/admin/v1/apis", object{"name": fmt.Sprint("flood-", i)})
	}
	tom.Expect(201, "POST", "/admin/v1/apis", object{"name": "ledger"})
	floods := 0
	for !strings.Contains(s.smtp.Next(t, root).Body, "“ledger”") {
		floods++
	}
	assert.LessOrEqual(t, floods, 2*perHour, "the hour of the limit may end once during this test")
}
