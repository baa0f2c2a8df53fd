package state

import (
	"slices"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// Key components that say what a stored audience rule describes.
const (
	ruleOfAPI          = "api"
	ruleOfApplication  = "application"
	ruleOfScopes       = "scopes"        // an API, by its name
	ruleOfScope        = "scope"         // the same, by each of its scopes
	ruleOfOpenScope    = "open scope"    // the same, if it is open
	ruleOfOpenAudience = "open audience" // the same, and then by its audiences
	ruleOfNoScope      = "no scope"      // an API that needs none, by its name
	ruleOfSubscription = "subscription"
	ruleOfPartner      = "partner" // an application of a partner, by its holder
)

// maxAudience is an upper bound on the length of a stored audience, in bytes. Lookups skip longer values.
const maxAudience = 1024

// EachAudienceRule calls fn with the rule of each API that has the audience, until fn returns false. The
// audience must have the form of oauth.NormalizeAudience. The rule of an API that does not accept this server's
// tokens is dormant. EachAudienceRule reads only memory.
func (v *View) EachAudienceRule(tenant, audience string, fn func(*AudienceRule) bool) {
	if len(audience) > maxAudience {
		return
	}
	var buf [256]byte
	prefix := storage.AppendString(appendKey(buf[:0], tableAudienceRules, tenant, ruleOfAPI), audience)
	treeOf(v).Root().WalkPrefix(prefix, func(_ []byte, rule any) bool { return !fn(rule.(*AudienceRule)) })
}

// HasAPIWith reports whether any API has the audience, in any spelling. It reads only memory.
func (v *View) HasAPIWith(tenant, audience string) (found bool) {
	v.EachAudienceRule(tenant, oauth.NormalizeAudience(audience), func(*AudienceRule) bool {
		found = true
		return false
	})
	return found
}

// ApplicationAudience returns the default audience of the client's application, or "". The default does not
// apply in tenants with which the application is shared. ApplicationAudience reads only memory.
func (v *View) ApplicationAudience(c *Client) string {
	return v.applicationRuleOf(c).GetDefaultAudience()
}

// AudienceNeedsAPI reports whether ApplicationAudience counts only while an API has it. It reads only memory.
func (v *View) AudienceNeedsAPI(c *Client) bool {
	return v.applicationRuleOf(c).GetAudienceNeedsApi()
}

// IsAssignedResource reports whether an administrator has put the audience among the client's resources.
func (c *Client) IsAssignedResource(audience string) bool {
	return oauth.HasAudience(c.GetResources(), audience) && !oauth.HasAudience(c.GetDeveloperResources(), audience)
}

func (v *View) applicationRuleOf(c *Client) *AudienceRule {
	if c.GetApplication() == "" || c.GetSharedBy() != "" {
		return nil
	}
	var buf [192]byte
	return getRecord[*AudienceRule](v, appendApplicationRuleKey(buf[:0], c.GetTenant(), c.GetApplication()))
}

// AcceptsOwnTokens reports whether the API is online and accepts tokens of the built-in key manager.
func (a *API) AcceptsOwnTokens() bool { return !a.IsOffline() && a.NamesBuiltIn() }

// NamesBuiltIn reports whether the built-in key manager is among those of the API.
func (a *API) NamesBuiltIn() bool {
	builtIn := func(ref *KeyManagerRef) bool { return ref.GetId() == 0 }
	return a.GetEveryKeyManager() || slices.ContainsFunc(a.GetKeyManagers(), builtIn)
}

func appendApplicationRuleKey(dst []byte, tenant, id string) []byte {
	dst = appendKey(dst, tableAudienceRules, tenant, ruleOfApplication)
	return storage.AppendString(storage.AppendString(dst, ""), id)
}

// indexAudiences updates the audience rules when an API changes from old to next. Either may be nil.
func (b *Batch) indexAudiences(old, next *API) {
	for _, audience := range old.AudiencesInForce() {
		b.delete(storage.Key(tableAudienceRules, old.GetTenant(), ruleOfAPI, audience, old.GetName()))
	}
	// A dormant rule stays, because a token from the meantime would be good once the API is back.
	rule := &AudienceRule{
		Api: next.GetName(), Open: next.IsOpen(), Sandbox: next.GetSandbox(), Hidden: next.IsHidden(),
		Dormant: !next.AcceptsOwnTokens(), NoPartners: next.keepsPartnersOut(),
	}
	if !rule.GetDormant() {
		rule.AccessTokenTyp = next.GetAccessTokenTyp()
		rule.Mcp = next.mcpScopes()
	}
	for _, audience := range next.AudiencesInForce() {
		b.put(storage.Key(tableAudienceRules, next.GetTenant(), ruleOfAPI, audience, next.GetName()), rule)
	}
}

// indexApplicationRule writes or deletes the row that holds in memory what token requests need of an application. old and
// next are the application before and after a change; either may be nil.
func (b *Batch) indexApplicationRule(old, next *Application) {
	switch {
	case next.GetDefaultAudience() != "" || next.GetSuspended():
		rule := &AudienceRule{
			DefaultAudience: next.GetDefaultAudience(), AudienceNeedsApi: next.GetAudienceNeedsApi(), Suspended: next.GetSuspended(),
		}
		b.put(appendApplicationRuleKey(nil, next.GetTenant(), next.GetId()), rule)
	case old.GetDefaultAudience() != "" || old.GetSuspended():
		b.delete(appendApplicationRuleKey(nil, old.GetTenant(), old.GetId()))
	}
}
