package policy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
)

// APIRefusal is the error that says which API refuses a holder, and why.
type APIRefusal struct {
	API     string
	Verdict subscription.Verdict

	isHidden bool // whoever has named its audience may not know its name
}

// isDormant is the verdict of an API that takes none of our tokens at present.
const isDormant subscription.Verdict = "api_disabled"

// hasEnded is the verdict of an API whose sunset has come.
const hasEnded subscription.Verdict = "api_sunset"

// Sunsets tells the APIs whose sunset has come. The state machine has none, since no write marks that moment.
type Sunsets interface {
	HasEnded(v *state.View, tenant string, api *state.AudienceRule) bool
}

// Error says what to do next.
func (r *APIRefusal) Error() string {
	name := r.API
	if r.isHidden {
		name = "with this audience"
	}
	switch r.Verdict {
	case subscription.IsBlocked:
		return fmt.Sprintf("the subscription to the API %.100s is blocked; ask its developer", name)
	case isDormant:
		return fmt.Sprintf("the API %.100s is disabled, or takes only the tokens of other key managers; ask its developer", name)
	case hasEnded:
		return fmt.Sprintf("the API %.100s has ended at its sunset; move to its newest version, or ask its developer", name)
	case subscription.NoSandbox:
		return fmt.Sprintf("the API %.100s has no sandbox; use a production key", name)
	}
	return fmt.Sprintf("the API %.100s needs an active subscription that covers this caller; ask the API's owner for one, or wait for its approval", name)
}

// Caller lists whose subscriptions count for a token or a key.
type Caller struct {
	Holders   []string // see package subscription
	IsSandbox bool

	v      *state.View
	tenant string
	own    string // the holder that the caller itself belongs to, and not one whose token it has exchanged

	sunsets Sunsets // may be nil
	hops    []*state.Hop
}

func (c *Caller) hasHopTo(api string) bool {
	return slices.ContainsFunc(c.hops, func(h *state.Hop) bool { return h.GetToApi() == api })
}

func (c *Caller) hasEnded(api *state.AudienceRule) bool {
	return c.sunsets != nil && c.sunsets.HasEnded(c.v, c.tenant, api)
}

// CallerOf returns the caller for an application's keys of one type, in its own tenant or in one that it is shared with.
func CallerOf(v *state.View, tenant string, app *state.Application, isSandbox bool) *Caller {
	return CallerOfHolder(v, tenant, app.HolderIn(tenant), isSandbox)
}

// CallerOfHolder returns the caller for the keys of one type that have only this holder's subscriptions.
func CallerOfHolder(v *state.View, tenant, holder string, isSandbox bool) *Caller {
	return &Caller{Holders: []string{holder}, IsSandbox: isSandbox, v: v, tenant: tenant, own: holder}
}

// CallerOfClient returns the caller for a client at any key manager. It fails only if the store cannot be read.
func CallerOfClient(v *state.View, ref state.ClientRef) (*Caller, error) {
	c := &Caller{v: v, tenant: ref.Tenant}
	own := v.Client(ref.Tenant, ref.ID)
	return c, c.addClient(ref, own)
}

// Caller returns whose subscriptions count for the holder's tokens. It fails only if the store cannot be read.
func (h *Holder) Caller() (*Caller, error) {
	c := &Caller{v: h.v, tenant: h.tenant.GetId(), sunsets: h.Sunsets, hops: h.Hops}
	if h.client != nil {
		if err := c.addClient(state.ClientRef{Tenant: c.tenant, ID: h.client.GetId()}, h.client); err != nil {
			return nil, err
		}
	}
	if h.RootClient == "" {
		return c, nil
	}
	root := state.RootClientRef(c.tenant, h.RootClient)
	own := c.v.Client(c.tenant, root.ID)
	return c, c.addClient(root, own)
}

// addClient adds the holders of a client. own is the record of our client with that ID, or nil.
func (c *Caller) addClient(ref state.ClientRef, own *state.Client) error {
	c.Holders = append(c.Holders, ref.Holder())
	if ref.KeyManager == 0 && !own.MayHaveSubscriber() {
		return nil
	}
	row, err := c.v.Subscriber(ref)
	if len(c.Holders) == 1 {
		c.own = row.GetHolder()
	}
	if row != nil {
		c.Holders = append(c.Holders, row.GetHolder())
		c.IsSandbox = c.IsSandbox || row.GetSandbox()
	}
	return err
}

// CheckAPI returns an *APIRefusal unless the API with this name and rule admits the caller. Any other error is a failed read.
func (c *Caller) CheckAPI(api string, rule subscription.Rule) error {
	access := subscription.None
	if c.hasHopTo(api) {
		access = subscription.AllKeys
	}
	for _, holder := range c.Holders {
		s := c.v.SubscriptionRule(c.tenant, api, holder)
		if subscription.IsUnnamed(holder) {
			var err error
			if s, err = c.v.FindBlock(c.tenant, api); err != nil {
				return err
			}
		}
		access = max(access, s.Access())
	}
	if verdict := c.v.RuleFor(c.tenant, c.own, rule).Decide(access, c.IsSandbox); verdict != subscription.Admitted {
		return &APIRefusal{API: api, Verdict: verdict}
	}
	return nil
}

// CheckAudience returns an *APIRefusal if APIs have the audience, and none of those that take our tokens at present admits the
// caller. Gateways then decide for each API. isOffered is true if one admits her. Any other error is a failed read.
func (c *Caller) CheckAudience(audience string) (isOffered bool, err error) {
	c.v.EachAudienceRule(c.tenant, oauth.NormalizeAudience(audience), func(api *state.AudienceRule) bool {
		if api.GetDormant() || c.hasEnded(api) {
			refusal := &APIRefusal{API: api.GetApi(), Verdict: hasEnded, isHidden: api.GetHidden()}
			if api.GetDormant() {
				refusal.Verdict = isDormant
			}
			if err == nil { // another API's reason says more
				err = refusal
			}
			return true
		}

		err = c.CheckAPI(api.GetApi(), api.Rule())
		isOffered = err == nil
		refusal, isRefused := errors.AsType[*APIRefusal](err)
		if isRefused {
			refusal.isHidden = api.GetHidden()
		}
		return isRefused
	})
	return isOffered, err
}

// KeepsAudience reports whether the caller gets a normalized audience without the API named ended, and which of these scopes it can
// then no longer have there.
func (c *Caller) KeepsAudience(audience, ended string, scopes []string) (keeps bool, lost []string) {
	lost = slices.Clone(scopes)
	c.v.EachAudienceRule(c.tenant, audience, func(api *state.AudienceRule) bool {
		if api.GetApi() == ended || api.GetDormant() || c.CheckAPI(api.GetApi(), api.Rule()) != nil {
			return true
		}
		keeps = true
		named := c.v.ScopesOfAPI(c.tenant, api.GetApi())
		lost = slices.DeleteFunc(lost, func(name string) bool { return named.HasScope(name) && c.CountsScope(api.GetApi(), name) })
		return true
	})
	return keeps, lost
}

// CheckBlocks returns an *APIRefusal if an API with the audience has blocked the caller. Any other error is a failed read.
func (c *Caller) CheckBlocks(audience string) (err error) {
	c.v.EachAudienceRule(c.tenant, oauth.NormalizeAudience(audience), func(api *state.AudienceRule) bool {
		err = c.CheckAPI(api.GetApi(), subscription.Rule{HasSandbox: true})
		return err == nil
	})
	return err
}

// CheckAudience is Caller.CheckAudience for the holder's tokens, or returns ErrExceedsGrant if the audience is an API's and
// ExceedsAgent is true. It reads from disk only if an API has the audience.
func (h *Holder) CheckAudience(audience string) (isOffered bool, err error) {
	if !h.v.HasAPIWith(h.tenant.GetId(), audience) {
		return false, nil
	}
	if h.ExceedsAgent(audience) {
		return false, ErrExceedsGrant
	}
	c, err := h.Caller()
	if err != nil {
		return false, err
	}
	return c.CheckAudience(audience)
}

// ExceedsAgent reports whether the client, or an agent above it, is an agent that has resources, but not this one.
func (h *Holder) ExceedsAgent(audience string) bool {
	lacksIt := func(c *state.Client) bool {
		return c.GetAgent() != nil && len(c.GetResources()) > 0 && !oauth.HasAudience(c.GetResources(), audience)
	}
	return lacksIt(h.client) || slices.ContainsFunc(h.client.GetAgent().GetAncestors(), func(id string) bool {
		ancestor := h.v.Client(h.tenant.GetId(), id)
		return lacksIt(ancestor)
	})
}
