package state

import (
	"fmt"
	"slices"
)

// ClientReference is an enabled trusted issuer or cross-app rule that names a client by its ID. It outlasts that client.
type ClientReference struct {
	// Source names the issuer or the rule in a message.
	Source string
	// MayPrecede is true for an entry in an issuer's list of clients, which may be written before the client exists.
	MayPrecede bool
}

// ReferencesToClient returns what names a client ID in a tenant. It reads from disk.
func (v *View) ReferencesToClient(tenant, id string) ([]ClientReference, error) {
	rules, err := v.CrossAppRulesOf(tenant, id)
	return referencesTo(id, v.TrustedIssuers(tenant), rules), err
}

// ReferencesToClient is like View.ReferencesToClient, but sees the batch's own writes.
func (b *Batch) ReferencesToClient(tenant, id string) ([]ClientReference, error) {
	names, err := lastParts(b.w.Scan, tableCrossAppByClient, "", MaxCrossAppRules, tenant, id)
	if err != nil {
		return nil, err
	}
	rules := make([]*CrossAppRule, len(names))
	for i, name := range names {
		if rules[i], err = b.CrossAppRule(tenant, name); err != nil {
			return nil, err
		}
	}
	return referencesTo(id, b.TrustedIssuers(tenant), rules), nil
}

func referencesTo(id string, issuers []*TrustedIssuer, rulesOfClient []*CrossAppRule) (all []ClientReference) {
	for _, i := range issuers {
		isMapped := i.GetClientId() == id || slices.ContainsFunc(i.GetClientMapping(), func(r *ClientRule) bool { return r.GetClientId() == id })
		if !i.GetDisabled() && (isMapped || slices.Contains(i.GetClients(), id)) {
			all = append(all, ClientReference{Source: fmt.Sprintf("the trusted issuer %q", i.RecordName()), MayPrecede: !isMapped})
		}
	}
	for _, r := range rulesOfClient {
		if !r.GetDisabled() {
			all = append(all, ClientReference{Source: fmt.Sprintf("the cross-app rule %q", r.GetName())})
		}
	}
	return all
}
