package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// An open API admits the tenant's own clients, its applications' keys at any key manager, and whoever is subscribed. It names the
// others: partners, and the key managers whose every client may call it (ADR 25).

// IsOpenUnnamed reports whether the API is open, and from before feature level 2. It then admits partners and the clients of the key
// managers from that time, without naming them.
func (a *API) IsOpenUnnamed() bool { return a.IsOpen() && a.GetOpenTo() == nil }

// IsOpenToPartners reports whether partners may find the API and ask for it, and call it if it is open.
func (a *API) IsOpenToPartners() bool { return a.GetPartners() || a.IsOpenUnnamed() }

// keepsPartnersOut reports whether the API is open, but not to partners.
func (a *API) keepsPartnersOut() bool { return a.IsOpen() && !a.IsOpenToPartners() }

// IsOpenToClientsOf reports whether every client of another key manager may call the API.
func (a *API) IsOpenToClientsOf(m *KeyManager) bool {
	switch {
	case !a.IsOpen() || m.GetId() == 0 || !a.Accepts(m.GetId()):
		return false
	case a.IsOpenUnnamed():
		return !m.GetNamedOnly()
	}
	return slices.ContainsFunc(a.GetOpenTo().GetKeyManagers(), func(ref *KeyManagerRef) bool { return ref.GetId() == m.GetId() })
}

// AdmitsFewerThanUnnamed reports whether an open API refuses somebody at present whom it would admit if it were IsOpenUnnamed.
func (v *View) AdmitsFewerThanUnnamed(a *API) bool {
	if a.GetOpenTo() == nil {
		return false
	}

	isLeftOut := func(m *KeyManager) bool {
		return m.GetId() != 0 && !m.GetNamedOnly() && a.Accepts(m.GetId()) && !a.IsOpenToClientsOf(m)
	}
	return slices.ContainsFunc(v.KeyManagers(a.GetTenant()), isLeftOut) || a.keepsPartnersOut() && v.hasPartnerApplications(a.GetTenant())
}

// RuleFor returns what an API with this rule asks of one holder. It reads only memory.
func (v *View) RuleFor(tenant, holder string, rule subscription.Rule) subscription.Rule {
	if rule.NoPartners && holder != "" {
		var buf [192]byte
		key := storage.AppendString(appendRuleKey(buf[:0], tenant, ruleOfPartner, ""), holder)
		rule.Required = rule.Required || getRecord[*AudienceRule](v, key).GetOfPartner()
	}
	return rule
}

func (v *View) hasPartnerApplications(tenant string) (found bool) {
	treeOf(v).Root().WalkPrefix(appendRuleKey(nil, tenant, ruleOfPartner, ""), func([]byte, any) bool {
		found = true
		return true
	})
	return found
}

// MarkPartner notes for RuleFor whether an application, given as a holder, belongs to a partner. Call it only if that changes.
func (b *Batch) MarkPartner(tenant, holder string, isOfPartner bool) {
	key := storage.Key(tableAudienceRules, tenant, ruleOfPartner, "", holder)
	if isOfPartner {
		b.put(key, &AudienceRule{OfPartner: true})
	} else {
		b.delete(key)
	}
}
