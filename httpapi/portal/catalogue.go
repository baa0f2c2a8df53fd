package portal

import (
	"net/url"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// findCallable returns the address of the API whose page in the catalogue is being loaded, if the user may try it there, or else "".
func (p *Portal) findCallable(c *fasthttp.RequestCtx) string {
	name := string(c.QueryArgs().Peek("api"))
	if name == "" || httpapi.RelativePath(c) != Path+"/catalogue" {
		return ""
	}

	v, err := p.View(httpapi.Context(c), state.Linearizable)
	if err != nil {
		return ""
	}
	dev := p.findDeveloper(c, v)
	if dev == nil {
		return ""
	}
	api, _ := applications.NewViewer(v, dev).FindAPI(name)
	if api == nil || !applications.CanTry(api) {
		return ""
	}
	return api.GetAddress()
}

// findDeveloper returns who is signed in, or nil if that is nobody who may use the catalogue.
func (p *Portal) findDeveloper(c *fasthttp.RequestCtx, v *state.View) *applications.Developer {
	s, err := p.sessionOf(c, v)
	if err != nil || s == nil {
		return nil
	}
	who, err := p.describeSession(c, v, s)
	if err != nil || !who.SignedIn {
		return nil
	}
	if who.ReadOnly || slices.Contains(who.Scopes, oauth.ScopeAdmin) {
		if httpapi.CheckAdminNetwork(c) != nil {
			return nil
		}
		return &applications.Developer{Tenant: who.Tenant, Admin: true}
	}

	user, _ := v.User(who.Tenant, who.Subject)
	if user == nil || !slices.Contains(who.Scopes, oauth.ScopeApplications) {
		return nil
	}
	return &applications.Developer{
		Tenant: who.Tenant, Owner: user.GetId(), Groups: user.GetGroups(), Roles: v.RolesOf(user), Partner: v.IsPartner(user),
	}
}

// sourcesBelow returns the sources of a Content Security Policy for an address and all that is below it, or none for "".
func sourcesBelow(address string) []string {
	u, err := url.Parse(address)
	if err != nil || address == "" {
		return nil
	}

	var path strings.Builder
	for segment := range strings.FieldsFuncSeq(u.Path, func(r rune) bool { return r == '/' }) {
		path.WriteString("/" + url.PathEscape(segment))
	}
	exact := oauth.Origin(address) + path.String()
	return []string{exact, exact + "/"}
}
