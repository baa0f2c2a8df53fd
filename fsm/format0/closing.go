package format0

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// Some rules have changed since format 0, so that the same records would now let a call pass that was refused. This file closes those
// records, and lists them.

func (c *conversion) closeWhatWouldOpen() {
	for _, t := range c.Tenants() {
		hadPartners := c.reviewUsers(t.GetId()) || t.GetSettings().GetSignUp() != ""

		apis := must(c.ListAPIs(t.GetId(), "", math.MaxInt32))
		for _, api := range apis {
			next := proto.CloneOf(api)
			next.Partners = hadPartners // whoever had signed up found all that developers found
			if reason := c.findOpening(api, apis); reason != "" {
				next.Disabled = true
				next.DisabledByAdmin = true
				c.note(t.GetId(), "the API %q is disabled, because %s; check that, and enable it", api.GetName(), reason)
			}
			c.PutAPI(api, next)
		}
	}
}

// findOpening says why an API would admit a call that it has refused, or returns "". all holds the APIs of its tenant.
func (c *conversion) findOpening(api *state.API, all []*state.API) string {
	if api.IsOffline() {
		return ""
	}
	if m := c.findUnconfirmedManager(api); m != nil {
		return fmt.Sprintf("nobody has confirmed its audiences and scopes for the key manager %q, whose clients would get them", m.GetName())
	}

	for _, other := range all {
		if other == api || other.GetUnconfirmed() {
			continue
		}
		sharesAudience := len(api.AudiencesBeyond(other)) < len(api.GetNormalAudience())
		switch {
		case sharedContext(api, other):
			return fmt.Sprintf("it has the context of the API %q, so that a proxy served neither", other.GetName())
		case liesInBackendOf(api, other):
			return fmt.Sprintf("its backend lies within that of the API %q, so that a proxy did not serve it", other.GetName())
		case sharesAudience && api.GetOwner() != "" && api.GetOwner() != other.GetOwner():
			return fmt.Sprintf("it shares an audience with the API %q, which has another owner", other.GetName())
		case sharesAudience && c.admitsMore(api, other):
			return fmt.Sprintf("it shares an audience with the API %q, and would give that audience to callers whom the other refuses",
				other.GetName())
		}
	}
	return ""
}

// findUnconfirmedManager returns a key manager of the tenant for which format 0 wanted a confirmation of what a developer has chosen.
func (c *conversion) findUnconfirmedManager(api *state.API) *state.KeyManager {
	isChosen := c.oldRow(storage.Key(tableAPIs, api.GetTenant(), api.GetName())).flag(apiChosenByDeveloper)
	if !isChosen || len(api.GetAudience())+len(api.AllScopes()) == 0 {
		return nil
	}

	for _, m := range c.KeyManagers(api.GetTenant()) {
		isOtherServer := m.GetName() != state.ResidentKeyManager && !m.GetGlobal()
		if isOtherServer && api.Accepts(m.GetId()) && !slices.Contains(api.GetConfirmedFor(), m.GetId()) {
			return m
		}
	}
	return nil
}

// sharedContext reports whether two APIs have one context at which a proxy served neither. Format 0 let the host decide only between MCP
// servers with different backends. A gateway's own settings may name the backends, so enabled APIs need none.
func sharedContext(api, other *state.API) bool {
	if api.GetContext() == "" || other.GetContext() == "" || api.ExpandedContext() != other.ExpandedContext() {
		return false
	}
	hasBackends := api.GetBackend() != "" && other.GetBackend() != ""
	if api.IsMCP() && other.IsMCP() && !api.SharesRouteWith(other) {
		return hasBackends && api.GetBackend() == other.GetBackend()
	}
	return hasBackends || !other.GetDisabled()
}

// liesInBackendOf reports whether a backend of api gets its path from the context, and that leads below a backend of other.
func liesInBackendOf(api, other *state.API) bool {
	for _, own := range backendsOf(api) {
		for _, taken := range backendsOf(other) {
			sameServer := oauth.NormalizeHost(own.Host) == oauth.NormalizeHost(taken.Host)
			isBelow := strings.HasPrefix(strings.ToLower(api.ExpandedContext())+"/", strings.ToLower(strings.TrimSuffix(taken.Path, "/"))+"/")
			if sameServer && own.Path == "" && taken.Path != "" && isBelow {
				return true
			}
		}
	}
	return false
}

func backendsOf(api *state.API) (backends []*url.URL) {
	for _, text := range []string{api.GetBackend(), api.GetSandboxBackend()} {
		if backend, err := url.Parse(text); err == nil && text != "" {
			backends = append(backends, backend)
		}
	}
	return backends
}

// admitsMore reports whether api admits a caller whom other kept from their audience. In format 0, every API with an audience had to
// admit a caller before she got a token for it.
func (c *conversion) admitsMore(api, other *state.API) bool {
	if !api.NamesBuiltIn() {
		return false
	}
	ruleOfOther := other.Rule()
	if other.GetDisabled() && !api.IsOpen() { // only its blocks counted
		ruleOfOther = subscription.Rule{HasSandbox: true}
	}

	const stranger = ""
	tenant := api.GetTenant()
	for _, holder := range slices.Concat([]string{stranger}, c.HoldersOf(tenant, api.GetName()), c.HoldersOf(tenant, other.GetName())) {
		here, there := c.SubscriptionRule(tenant, api.GetName(), holder), c.SubscriptionRule(tenant, other.GetName(), holder)
		for _, isSandbox := range []bool{false, true} {
			isAdmitted := api.Rule().Decide(here.Access(), isSandbox) == subscription.Admitted
			if isAdmitted && ruleOfOther.Decide(there.Access(), isSandbox) != subscription.Admitted {
				return true
			}
		}
	}
	return false
}

// keepScopesOfClient limits a client's own subscription to the scopes that the client has had at api, which may be nil. In format 0, such
// a subscription gave no scopes, and counted all for which the client was registered.
func (c *conversion) keepScopesOfClient(s *state.Subscription, api *state.API) {
	manager, id := subscription.ClientIn(s.GetHolder())
	if id == "" || s.GetGranted() == nil {
		return
	}
	gives := s.GetGranted().ScopesAt(api)
	had := gives
	if !s.GetGranted().GetLimited() {
		had = api.SubscribableScopes()
	}

	if manager == 0 {
		client := c.Client(s.GetTenant(), id)
		if client == nil {
			client = c.BinEntry(s.GetTenant(), state.BinClient, id).GetClient()
		}
		registered := c.WithIncluded(s.GetTenant(), client.GetScopes())
		had = common(had, registered)
		addsNone := client.GetAgent() != nil || !s.GetGranted().GetLimited() && len(common(client.GetScopes(), api.SubscribableScopes())) > 0
		if addsNone {
			gives = common(gives, registered)
		}
	}
	if slices.Equal(had, gives) {
		return
	}

	s.Granted.Limited = true
	s.Granted.Scopes = had
	c.note(s.GetTenant(), "the subscription of the client %q to the API %q is limited to the scopes that the client has had there (%s)",
		id, s.GetApi(), cmp.Or(strings.Join(had, " "), "none"))
}

func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(name string) bool { return !slices.Contains(b, name) })
}

// reviewUsers disables the users to whom a role of their tenant would open the portal, because a built-in role now has its name. It
// reports whether anybody has signed up.
func (c *conversion) reviewUsers(tenant string) (hasPartners bool) {
	abortOn(c.EachUserOfStore(tenant, "", func(u *state.User) error {
		hasPartners = hasPartners || u.GetSignedUp()
		if u.GetDisabled() || !c.HasRole(tenant, u, oauth.RolePartner) {
			return nil
		}
		if c.HasRole(tenant, u, oauth.RoleDeveloper, oauth.RoleAdmin) {
			c.note(tenant, "the user %q has the role partner, which is built in and keeps her from most clients; give her another", u.GetUsername())
			return nil
		}

		next := proto.CloneOf(u)
		next.SetDisabledBy(state.ByAdministrator, true)
		c.PutUser(u, next)
		c.note(tenant, "the user %q is disabled, because her role partner is built in and would open the portal to her; "+
			"give her another, and enable her", u.GetUsername())
		return nil
	}))
	return hasPartners
}
