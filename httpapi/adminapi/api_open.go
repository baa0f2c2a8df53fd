package adminapi

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
)

// openSettings holds the members of an open API that say which other servers' clients may call it without a subscription (ADR 25).
type openSettings struct {
	OpenTo      []string `json:"open_to,omitempty"`
	AnyAudience bool     `json:"any_audience,omitempty"` // not stored, since it follows from OpenTo and the audience

	openTo *state.OpenTo // OpenTo, resolved during validation
	// The record that these replace, as it is in force and as its caller sees it. Both may be nil.
	stored, old *state.API
	view        *state.View
}

// showOpenTo fills in openSettings.
func (b *apiBody) showOpenTo(v *state.View, s *state.API) {
	b.openSettings = openSettings{OpenTo: listOpenTo(v, s), openTo: v.OpenToOf(s), old: s, view: v}
	b.AnyAudience = len(b.OpenTo) > 0 && len(s.GetAudience()) == 0
}

// listOpenTo returns the names of the key managers whose every client may call an API.
func listOpenTo(v *state.View, s *state.API) (names []string) {
	for _, ref := range v.OpenToOf(s).GetKeyManagers() {
		if v.HasKeyManager(s.GetTenant(), ref) {
			names = append(names, ref.GetName())
		}
	}
	return names
}

// checkOpenTo validates openSettings, after the key managers. old is the caller's version of stored. Both may be nil.
func (r *request) checkOpenTo(stored, old *state.API, in *apiBody) error {
	before := listOpenTo(r.view, old)
	in.openTo = nil
	in.stored = stored
	in.old = old
	in.view = r.view
	if in.Subscription != state.Open { // closing an API takes no second change
		if len(in.OpenTo) > 0 && !slices.Equal(in.OpenTo, before) && in.Succeeds == "" {
			return invalidField("open_to", "this counts only at an open API; set subscription to open, or subscribe these clients")
		}
		return nil
	}

	named, err := r.resolveOpenTo(in, before)
	if err != nil {
		return err
	}
	if len(named) > 0 && len(in.Audience) == 0 && !in.AnyAudience {
		return invalidField("open_to", "the tokens that these servers issue for their other applications would pass here too; "+
			"give the API an audience, or set any_audience")
	}

	in.openTo = &state.OpenTo{KeyManagers: named}
	for _, same := range []*state.API{old, stored} { // a deleted key manager counts again if it comes back
		if kept := r.view.OpenToOf(same); kept != nil && slices.Equal(in.OpenTo, listOpenTo(r.view, same)) {
			in.openTo = kept
		}
	}
	return nil
}

// resolveOpenTo returns the key managers of in.OpenTo. It takes those out of the list that it had before, and that the API gives up.
func (r *request) resolveOpenTo(in *apiBody, before []string) (named []*state.KeyManagerRef, err error) {
	isAccepted := func(name string) bool { return in.KeyManagers == nil || slices.Contains(in.KeyManagers, name) }
	isGivenUp := func(name string) bool { return !isAccepted(name) && slices.Contains(before, name) }
	in.OpenTo = slices.DeleteFunc(slices.Clone(in.OpenTo), isGivenUp)

	for i, name := range in.OpenTo {
		m := r.view.KeyManager(r.tenant, name)
		switch {
		case name == state.ResidentKeyManager:
			return nil, invalidField("open_to", "%s is no other server's key manager; leave it out, since its clients need no entry", name)
		case m.GetId() == 0:
			return nil, invalidField("open_to", "%q is no other server's key manager; there are: %s", access.SanitizeName(name), r.keyManagerNames())
		case !isAccepted(name):
			return nil, invalidField("open_to", "the API does not accept the tokens of %s; add it to key_managers", name)
		case slices.Contains(in.OpenTo[:i], name):
			return nil, invalidField("open_to", "%s appears twice", name)
		}
		named = append(named, &state.KeyManagerRef{Name: name, Id: m.GetId()})
	}
	return named, nil
}

// showPermission returns the member for a stored restriction. It is nil unless it is true.
func showPermission(isRestricted bool) *bool {
	if isRestricted {
		return nil
	}
	return new(true)
}

// chooseOpenTo applies the open_to of an import's request, if it has one, and returns the change.
func (x *apiImport) chooseOpenTo(body *apiBody) []apiimport.Change {
	if x.in.OpenTo == nil {
		return nil
	}

	before := strings.Join(body.OpenTo, ", ")
	body.OpenTo = slices.Clone(x.in.OpenTo)
	return appendChange(nil, "setting", "open_to", before, strings.Join(body.OpenTo, ", "))
}
