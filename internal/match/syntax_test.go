package match

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOtherRoutersSyntaxIsRefused(t *testing.T) {
	for _, path := range []string{
		"/{id:[0-9]+}", "/{path:path}", "/{path...}", "/{...path}", "/{+path}", "/{path+}", "/{a,b}", "/{id=x}", "/{$}", "/{.ext}", "/{id}+",
		"/:id", "/user-:id", "/a.:ext", "/@:user", "/${id}", "/<id>.json", "/a<id>", "/[id]", "/a-[id]", "/(a)", "/a|b", "/^a",
		"/a$", "/a/.+", "/a/...",
	} {
		assert.Error(t, (&Operation{Path: path}).Check(), path)
	}
	for _, path := range []string{
		"/{id}", "/{user-id}", "/{user.id}", "/{größe}", "/{id}:cancel", "/users:search", "/{a}.{b}", "/$metadata", "/Users('{id}')", "/c++",
		"/%3Aid", "/root:/{path}:/content",
	} {
		assert.NoError(t, (&Operation{Path: path}).Check(), path)
	}
}

func TestAOperationForUsersRefusesOthersByEveryWay(t *testing.T) {
	api := &API{Name: "a", Operations: []Operation{{Path: "/*"}, {Method: "POST", Path: "/me", Scopes: []string{"w"}, UsersOnly: true}}}
	_, err := new(Table).WithChange(Change{APIs: []*API{api}})
	assert.NoError(t, err)
	for _, r := range []Request{
		{Method: "POST", URL: "/me"}, {Method: "POST", URL: "/ME"}, {Method: "GET", Override: "POST", URL: "/me"}, {URL: "/me"}, {},
	} {
		_, verdict := api.CheckScopes("w", r)
		assert.Equal(t, UsersOnly, verdict, "%+v", r)
		r.User = true
		_, verdict = api.CheckScopes("w", r)
		assert.Equal(t, Allowed, verdict, "%+v", r)
		_, verdict = api.CheckScopes("", r)
		assert.Equal(t, InsufficientScope, verdict, "%+v", r)
	}
}
