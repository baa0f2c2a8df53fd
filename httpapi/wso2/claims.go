package wso2

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
)

// claimNames pairs WSO2's names of user claims with the OpenID Connect names.
var claimNames = []struct{ wso2, openid string }{
	{"username", "preferred_username"}, {"userid", "sub"}, {"emailaddress", "email"},
	{"fullname", "name"}, {"givenname", "given_name"}, {"lastname", "family_name"},
	{"telephone", "phone_number"}, {"local", "locale"}, {"role", "roles"}, {"groups", "groups"},
}

const (
	defaultDialect = "http://wso2.org/claims"
	openIDDialect  = "http://wso2.org/oidc/claim"
)

type claim struct {
	URI   string `json:"uri"`
	Value string `json:"value"`
}

// UserClaims returns a user's claims. WSO2's gateway puts them into the token that it sends to a backend.
func UserClaims(r *AdminRequest) error {
	in := struct{ Username, Domain, Dialect string }{r.Query.Get("username"), r.Query.Get("domain"), r.Query.Get("dialect")}
	if string(r.Method()) == fasthttp.MethodPost {
		if err := decodeKnown(r.RequestCtx, &in); err != nil {
			return err
		}
	}
	name, err := identity.TrimWSO2Name(r.View, r.Tenant, in.Username)
	if err != nil {
		return err
	}
	if in.Domain != "" && in.Domain != "PRIMARY" {
		name = in.Domain + "/" + name
	}
	if name == "" {
		return access.InvalidField("username", "the name of the user is needed")
	}
	u, err := r.UserByName(name)
	if err != nil {
		return err
	}
	if u == nil {
		return access.NotFound("there is no such user")
	}
	return r.writeJSON(fasthttp.StatusOK, ListOf(claimsOf(r.View, u, in.Dialect)))
}

func claimsOf(v *state.View, u *state.User, dialect string) []claim {
	known := map[string]string{
		"preferred_username": u.GetUsername(), "sub": u.GetId(), "email": identity.VerifiedEmail(u), "name": u.GetName(),
		"given_name": u.GetGivenName(), "family_name": u.GetFamilyName(), "phone_number": u.GetPhoneNumber(),
		"locale": u.GetLocale(), "roles": joinNames(v.RolesOf(u)), "groups": joinNames(u.GetGroups()),
	}

	list, taken := []claim{}, map[string]bool{}
	add := func(wso2, openid, value string) {
		uri := cmp.Or(dialect, defaultDialect) + "/" + wso2
		if dialect == openIDDialect {
			uri = openid
		}
		if value != "" && !taken[uri] { // no attribute may pass for one of claimNames, even if she lacks that
			list = append(list, claim{uri, value})
		}
		taken[uri] = true
	}

	for _, n := range claimNames {
		add(n.wso2, n.openid, known[n.openid])
	}
	for _, at := range u.GetAttributes() {
		value := string(at.GetJson())
		var text string
		if json.Unmarshal(at.GetJson(), &text) == nil {
			value = text
		}
		add(at.GetName(), at.GetName(), value)
	}
	return list
}

// joinNames joins names with commas, as WSO2 expects. It omits names that contain a comma, because they would
// be read as several.
func joinNames(names []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.Contains(name, ",") }), ",")
}
