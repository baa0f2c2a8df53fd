package pages

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tenants/audit"
)

// clientFacts is what a consent page says about a request, apart from the name that the client gave itself.
type clientFacts struct {
	Host      string            // where the client's metadata document is; "" for other clients
	Local     bool              // nobody has approved the client, and the response goes to a program on the user's device
	OtherHost bool              // the response goes to another web site than the document's
	APIs      map[string]string // resource → titles of the APIs with that audience
	Agent     *agentFacts       // nil unless the client is an agent
}

// agentFacts is what a consent page says about an agent. An administrator has chosen these values.
type agentFacts struct {
	Purpose      string
	Until        instant
	OfOther      bool // another user owns it
	StartsAgents bool // its children get the user's tokens without another consent
}

func (x *pageRequest) clientFactsOf(r *state.AuthorizationRequest, user *state.User) clientFacts {
	client, uri := x.view.ClientOf(r), r.GetRedirectUri()
	facts := clientFacts{Local: !client.IsApproved() && clients.IsLocalRedirect(uri), APIs: map[string]string{}}
	if client.HasDocument() {
		facts.Host = state.DocumentHost(client.GetId())
		facts.OtherHost = uri != "" && !facts.Local && oauth.Origin(uri) != oauth.Origin(client.GetId())
	}
	if a := client.GetAgent(); a != nil {
		facts.Agent = &agentFacts{
			Purpose: a.GetPurpose(), Until: instant(a.GetExpiresAt() * 1000),
			OfOther: a.GetOwner() != user.GetId(), StartsAgents: client.MayStartAgents(),
		}
	}
	for _, resource := range r.GetResources() {
		facts.APIs[resource] = x.titlesOfAPIs(resource)
	}
	return facts
}

// titlesOfAPIs returns the titles of the APIs that have a resource as their audience, or "".
func (x *pageRequest) titlesOfAPIs(resource string) string {
	titles := x.view.APINames(x.tenant, oauth.NormalizeAudience(resource))
	for i, name := range titles {
		api, _ := x.view.API(x.tenant, name) // nil after an error
		titles[i] = cmp.Or(api.GetTitle(), name)
	}
	return strings.Join(titles, ", ")
}

// nameResources returns the titles of the resources' APIs. A resource without an API stays as it is.
func (x *pageRequest) nameResources(resources []string) (names []string) {
	for _, resource := range resources {
		names = append(names, cmp.Or(x.titlesOfAPIs(resource), resource))
	}
	return names
}

// clientLabel returns the name of a client for a page that has no room for clientFacts. The name of a client
// by document follows its host, so that a long or misleading name cannot hide the host.
func clientLabel(c *state.Client) string {
	if c.HasDocument() {
		return state.DocumentHost(c.GetId()) + " (" + clientName(c) + ")"
	}
	return clientName(c)
}

// describeDestination returns the scheme and host of a redirect URI, or only its private-use scheme.
func describeDestination(uri string) string {
	if u, err := url.Parse(uri); err == nil && (u.Scheme == "http" || u.Scheme == "https") {
		return u.Scheme + "://" + u.Host
	}
	return originOf(uri)
}

// storeConsent stores the user's consent to r, and notes it in r. If r's client is a client by document without a row, it
// first stores the client. x.view then includes both.
func (x *pageRequest) storeConsent(r *state.AuthorizationRequest, user *state.User) error {
	consent := &state.Consent{
		Tenant: x.tenant, User: user.GetId(), ClientId: r.GetClientId(), Scopes: strings.Fields(r.GetScope()), Resources: r.GetResources(),
		Claims: authorize.ConsentClaims(x.view, r, user), Approvals: authorize.ConsentApprovals(x.view, r),
	}
	if len(r.GetDetails()) > 0 { // she has approved nothing without their limits
		consent.ScopesWithDetails = consent.GetScopes()
		consent.Scopes = nil
		consent.Resources = nil
		consent.Approvals = nil
	}

	by := audit.Origin{
		Tenant: x.tenant, Actor: "user " + user.GetUsername(), ActorID: user.GetId(),
		Address: httpapi.ClientIP(x.RequestCtx), Request: httpapi.RequestID(x.RequestCtx),
	}
	v, err := x.p.Engine.StoreClient(audit.WithOrigin(x.ctx, by), x.view, r, user)
	if err != nil {
		return err
	}
	x.view = v

	if err := x.p.Consents.AddConsent(x.ctx, consent); err != nil {
		return err
	}
	if err := x.renewView(); err != nil {
		return err
	}
	return x.p.Engine.MarkConsented(x.view, r, user)
}
