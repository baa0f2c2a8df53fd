package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// An open API admits the tenant's own clients, its applications' keys at any key manager, and whoever is subscribed. It names the
// others: partners, and the key managers whose every client may call it (ADR 25).

// keepsPartnersOut reports whether the API is open, but not to partners.
func (a *API) keepsPartnersOut() bool { return a.IsOpen() && !a.IsOpenToPartners() }

// IsOpenToClientsOf reports whether every client of the key manager with this ID may call an API.
func (v *View) IsOpenToClientsOf(a *API, manager uint64) bool {
	isNamed := func(ref *KeyManagerRef) bool { return ref.GetId() == manager }
	return a.IsOpen() && a.Accepts(manager) && slices.ContainsFunc(v.OpenToOf(a).GetKeyManagers(), isNamed)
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

// MarkPartner notes for RuleFor whether an application, given as a holder, belongs to a partner. Call it only if that changes.
func (b *Batch) MarkPartner(tenant, holder string, isOfPartner bool) {
	key := storage.Key(tableAudienceRules, tenant, ruleOfPartner, "", holder)
	if isOfPartner {
		b.put(key, &AudienceRule{OfPartner: true})
	} else {
		b.delete(key)
	}
}
