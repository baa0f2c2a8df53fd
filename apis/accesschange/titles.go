package accesschange

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
)

// addTitles adds what people call the records that the report names. tenant is the reader's.
func (r *Report) addTitles(before, after *state.View, tenant string) {
	titleOf := func(in, kind, name string) string {
		in = cmp.Or(in, tenant)
		return cmp.Or(findTitle(before, in, kind, name), findTitle(after, in, kind, name))
	}

	for _, list := range []List{r.Loses, r.Gains, r.ClearedDefaults, r.CannotMove} {
		for i := range list.Items {
			e := &list.Items[i]
			e.APITitle = titleOf(e.Tenant, state.BinAPI, e.API)
			e.OtherAPITitle = titleOf(e.Tenant, state.BinAPI, e.OtherAPI)
			if e.KeyManager == match.Resident {
				e.ClientName = titleOf(e.Tenant, state.BinClient, e.ClientID)
			}
		}
	}
	for i := range r.Confirmations {
		if c := &r.Confirmations[i]; c.Reason != purged && c.Reason != InBin { // a record in the bin may have a namesake
			c.Title = titleOf(c.Tenant, c.Kind, c.Name)
		}
	}
}

// findTitle returns the title of an API or the name of a client, or "".
func findTitle(v *state.View, tenant, kind, name string) string {
	switch {
	case name == "":
	case kind == state.BinAPI:
		api, _ := v.API(tenant, name) // its name does as well
		return api.VersionedTitle()
	case kind == state.BinClient:
		return v.Client(tenant, name).GetName()
	}
	return ""
}
