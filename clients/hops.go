package clients

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxHops limits the hops of one client.
const maxHops = 256

// Hop lets a client exchange a caller's token with the scope From for one with the scope To. An API that is left out is the one that
// uses the scope.
type Hop struct {
	From    string `json:"from"`
	To      string `json:"to"`
	FromAPI string `json:"from_api,omitempty"`
	ToAPI   string `json:"to_api,omitempty"`
}

func hopsTo(hops []Hop) (stored []*state.Hop) {
	for _, h := range hops {
		stored = append(stored, &state.Hop{From: h.From, To: h.To, FromApi: h.FromAPI, ToApi: h.ToAPI})
	}
	return stored
}

func hopsFrom(stored []*state.Hop) (hops []Hop) {
	for _, h := range stored {
		hops = append(hops, Hop{From: h.GetFrom(), To: h.GetTo(), FromAPI: h.GetFromApi(), ToAPI: h.GetToApi()})
	}
	return hops
}

var errHopsOfAgent = fieldErrorf("hops", "an agent can only narrow its tokens, so it can have no hops; remove them, or use another client")

// checkHops validates what needs no other record.
func (r *Registration) checkHops() error {
	switch {
	case len(r.Hops) > maxHops:
		return fieldErrorf("hops", "at most %d", maxHops)
	case len(r.Hops) > 0 && r.AuthMethod == string(oauth.AuthNone):
		return fieldErrorf("hops", "a public client can have no hops, since anybody could use them; give it a secret or a key, or remove them")
	}

	for _, h := range r.Hops {
		for _, scope := range [...]string{h.From, h.To} {
			switch {
			case !oauth.ValidScope(scope) || len(scope) > maxScope:
				return fieldErrorf("hops", "each hop needs one scope in from, and one in to")
			case oauth.IsStandardScope(scope) || strings.HasPrefix(scope, oauth.OwnScopes):
				return fieldErrorf("hops", "%.100s is a scope of OpenID Connect or of Keyraft itself; name a scope of an API", scope)
			}
		}
		if max(len(h.FromAPI), len(h.ToAPI)) > maxText {
			return fieldErrorf("hops", "the name of an API has at most %d bytes", maxText)
		}
	}
	return nil
}

// completeHops names the APIs of c's hops, and drops repetitions. It checks only those that old, which may be nil, lacks: an API's
// developer can take a scope out of it, which must not block the client's next update.
func completeHops(v *state.View, old, c *state.Client) error {
	switch {
	case len(c.GetHops()) == 0:
		return nil
	case c.GetAgent() != nil:
		return errHopsOfAgent
	case !c.MayHaveHops():
		return fieldErrorf("hops", "a client of another tenant, or one by a metadata document, can have no hops; register a client for the service")
	}

	var hops []*state.Hop
	for _, asked := range c.GetHops() {
		found := slices.DeleteFunc(slices.Clone(old.GetHops()), func(stored *state.Hop) bool { return !fitsHop(asked, stored) })
		if len(found) == 0 {
			if err := completeHop(v, c.GetTenant(), asked); err != nil {
				return err
			}
			found = append(found, asked)
		}
		for _, h := range found {
			if !slices.ContainsFunc(hops, h.IsSameAs) {
				hops = append(hops, h)
			}
		}
	}
	c.Hops = hops
	return nil
}

// fitsHop reports whether stored is the hop that is asked for, whose APIs may be left out.
func fitsHop(asked, stored *state.Hop) bool {
	fits := func(named, api string) bool { return named == "" || named == api }
	return asked.GetFrom() == stored.GetFrom() && asked.GetTo() == stored.GetTo() &&
		fits(asked.GetFromApi(), stored.GetFromApi()) && fits(asked.GetToApi(), stored.GetToApi())
}

func completeHop(v *state.View, tenant string, h *state.Hop) (err error) {
	if h.FromApi, err = findAPIOfHop(v, tenant, h.GetFrom(), h.GetFromApi(), "from_api"); err != nil {
		return err
	}
	if h.ToApi, err = findAPIOfHop(v, tenant, h.GetTo(), h.GetToApi(), "to_api"); err != nil {
		return err
	}
	if v.IncludesOwnScope(tenant, h.GetTo()) {
		return fieldErrorf("hops", "%.100s includes a scope of Keyraft itself, which no hop can give; name another scope", h.GetTo())
	}
	return nil
}

// findAPIOfHop returns named, or else the only API that uses the scope. option is the hop's field for that API.
func findAPIOfHop(v *state.View, tenant, scope, named, option string) (string, error) {
	if !v.KnowsScope(v.Tenant(tenant), scope) {
		return "", fieldErrorf("hops", "the tenant has no scope %.100s; name a scope of an API", scope)
	}

	const maxShown = 5
	var apis []string
	v.EachAPIWithScope(tenant, scope, func(api *state.AudienceRule) bool {
		if named == "" || api.GetApi() == named {
			apis = append(apis, api.GetApi())
		}
		return len(apis) < maxShown
	})
	switch {
	case len(apis) > 1:
		return "", fieldErrorf("hops", "several APIs use the scope %.100s, such as %s; to name one, use the option %s",
			scope, strings.Join(apis, ", "), option)
	case len(apis) == 0 && named != "":
		return "", fieldErrorf("hops", "there is no API %.100s that uses the scope %.100s; check both names", named, scope)
	case len(apis) == 0:
		return "", fieldErrorf("hops", "no API uses the scope %.100s; add it to its API first", scope)
	case v.ScopesOfAPI(tenant, apis[0]).GetDormant():
		return "", fieldErrorf("hops", "the API %s takes no tokens of the built-in key manager, or waits for its confirmation; change that first",
			apis[0])
	}
	return apis[0], nil
}
