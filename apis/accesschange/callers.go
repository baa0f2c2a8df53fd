package accesschange

import (
	"cmp"
	"context"
	"encoding/csv"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
)

// Callers is the report of who may call an API, in the form of the admin API.
type Callers struct {
	API   string   `json:"api"`
	Items []Access `json:"items"`
	Next  string   `json:"next_cursor,omitempty"`
}

// Access describes a caller that can pass at least one operation. Times are Unix seconds.
type Access struct {
	Kind        string `json:"kind"`
	Name        string `json:"name,omitempty"`
	Application string `json:"application,omitempty"`
	Owner       string `json:"owner,omitempty"`
	ClientID    string `json:"client_id,omitempty"`
	KeyManager  string `json:"key_manager,omitempty"`
	APIKey      string `json:"api_key,omitempty"`
	KeyType     string `json:"key_type,omitempty"`
	StartedBy   string `json:"started_by,omitempty"`

	SelfRegistered bool `json:"self_registered,omitempty"` // and not approved, so nobody has checked its name

	Scopes     []string `json:"scopes"`
	UserScopes []string `json:"user_scopes"`
	Plan       string   `json:"plan,omitempty"`

	GrantedBy  string `json:"granted_by"`
	ApprovedBy string `json:"approved_by,omitempty"`
	GrantedAt  int64  `json:"granted_at,omitempty"`

	LastUsedAt     int64  `json:"last_used_at,omitempty"`
	LastUsedWithin string `json:"last_used_within"`

	cursor    string
	countedAs plans.Key // zero if gateways count nothing for it
}

// Roster lists who may call an API. It asks the same questions as Find, about one state.
type Roster struct {
	*comparison
	apiPair *apiPair
	passes  map[rights]bool
	entries []entry // by place
}

// NewRoster puts the API's callers in order. It and Read fail if the store cannot be read, or when ctx ends.
func NewRoster(ctx context.Context, v *state.View, api *state.API, now time.Time) (*Roster, error) {
	present := newSide(v, api.GetTenant(), now.Unix())
	x := &comparison{ctx: ctx, tenant: api.GetTenant(), before: present, after: present, callers: map[string][]caller{}}
	version, err := present.readVersion(api.GetName())
	if err != nil {
		return nil, err
	}

	r := &Roster{comparison: x, apiPair: &apiPair{name: api.GetName(), before: version, after: version}, passes: map[rights]bool{}}
	holders, err := x.listHolders(r.apiPair, &question{isWhole: true})
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(r.addHolders(holders), r.addHops()); err != nil {
		return nil, err
	}
	if len(version.public) > 0 && !api.IsOffline() && !api.HasEnded(present.now) {
		anybody := &Access{Kind: "anonymous", Scopes: []string{}, UserScopes: []string{}, GrantedBy: "public", LastUsedWithin: "unknown"}
		r.entries = append(r.entries, entry{place: lastPlace + lastPlace, row: anybody})
	}

	slices.SortFunc(r.entries, func(a, b entry) int { return strings.Compare(a.place, b.place) })
	return r, nil
}

// ListHolders returns under which names gateways count the callers.
func (c *Callers) ListHolders() []string {
	holders := make([]string, len(c.Items))
	for i, row := range c.Items {
		holders[i] = row.countedAs.Caller
	}
	return slices.DeleteFunc(state.SortedIDs(holders), func(holder string) bool { return holder == "" })
}

// AddLastUses says when each caller has last called.
func (c *Callers) AddLastUses(uses counts.LastUses) {
	for i, row := range c.Items {
		if use, wasUsed := uses[row.countedAs]; wasUsed {
			c.Items[i].LastUsedAt, c.Items[i].LastUsedWithin = use.Start, string(use.Within)
		}
	}
}

func (r *Roster) listCallersOf(holder string) (rows []Access, err error) {
	callers, err := r.callersAt(r.apiPair, holder)
	if err != nil {
		return nil, err
	}
	if callers, err = r.addChildAgents(callers); err != nil {
		return nil, err
	}

	at := r.apiPair.after
	for _, c := range callers {
		if at.hasEnded(c) || c.apiKey != nil && !c.apiKey.IsFor(at.api.GetName()) {
			continue
		}
		has, err := at.findRights(c, at.scopes)
		if err != nil {
			return nil, err
		}
		if c.apiKey != nil { // it could be given more, but gateways know only these
			granted := c.apiKey.GrantedScopes()
			has.ownScope = subscription.Keep(has.ownScope, func(name string) bool { return slices.Contains(granted, name) })
		}
		if _, isKnown := r.passes[has]; !isKnown {
			r.passes[has] = at.allowsAny(has)
		}
		if !r.passes[has] {
			continue
		}

		row := r.identify(holder, c)
		row.Scopes, row.UserScopes = listScopesIf(has.forItself, has.ownScope), listScopesIf(has.forUser, has.userScope)
		if err := r.addGrant(&row, holder, c); err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// addChildAgents returns the callers with the agents that they have started, which have their subscriptions.
func (r *Roster) addChildAgents(callers []caller) ([]caller, error) {
	isListed := map[state.ClientRef]bool{}
	for _, c := range callers {
		isListed[c.client] = true
	}

	all := slices.Clip(callers)
	for _, c := range callers {
		agent := r.after.v.Client(r.tenant, c.client.ID).GetAgent()
		if c.client.KeyManager != 0 || agent == nil || agent.Parent() != "" {
			continue
		}
		ids, err := r.after.v.DescendantIDs(r.tenant, c.client.ID)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if ref := (state.ClientRef{Tenant: r.tenant, ID: id}); !isListed[ref] {
				all = append(all, caller{client: ref, isSandbox: c.isSandbox})
			}
		}
	}
	return all, nil
}

// hasEnded reports whether the caller is a suspended API key, or a key or an agent whose time is over.
func (s *side) hasEnded(c caller) bool {
	if end := c.apiKey.GetExpiresAt(); c.apiKey != nil {
		return c.apiKey.GetSuspended() || end != 0 && end <= s.now
	}
	return c.app == nil && c.client.KeyManager == 0 && s.v.Client(s.id, c.client.ID).GetAgent().HasEnded(s.now)
}

func listScopesIf(hasToken bool, scope string) []string {
	if !hasToken {
		return []string{}
	}
	return append([]string{}, strings.Fields(scope)...)
}

// identify returns a row with the members that say who the caller is.
func (r *Roster) identify(holder string, c caller) Access {
	v := r.after.v
	who := applications.DescribeSubscriber(v, &state.Subscription{Tenant: r.tenant, Holder: holder})
	row := Access{Kind: "client", Name: who.ApplicationName, Application: who.Application, KeyType: c.keyType()}
	var owner string
	if app, _ := v.Application(r.tenant, who.Application); app != nil { // the people of another tenant stay unnamed
		owner = app.GetOwner()
	}

	switch {
	case c.apiKey != nil:
		row.Kind = "api_key"
		row.APIKey = c.apiKey.GetId()
	case c.app != nil:
		row.Kind = "application"
	default:
		row.ClientID = c.client.ID
		row.KeyManager = applications.DescribeSubscriber(v, &state.Subscription{Tenant: r.tenant, Holder: c.client.Holder()}).KeyManager
		if client := v.Client(r.tenant, c.client.ID); c.client.KeyManager == 0 {
			row.Name = cmp.Or(row.Name, client.GetName())
			row.StartedBy = client.GetAgent().Parent()
			row.SelfRegistered = client.GetSelfRegistered() && !client.IsApproved()
			owner = cmp.Or(owner, client.GetAgent().GetOwner())
		}
	}
	if row.ClientID == unknownClient {
		row.Kind = "other_clients"
		row.ClientID = ""
	}

	user, _ := v.User(r.tenant, owner) // a group or a client is named as it is
	row.Owner = cmp.Or(user.GetUsername(), owner)
	row.Name = cmp.Or(row.Name, row.ClientID, row.Application, row.KeyManager)
	return row
}

// addGrant adds by what the caller is admitted, its plan, and what it means if it has no last use.
func (r *Roster) addGrant(row *Access, holder string, c caller) error {
	v, api := r.after.v, r.apiPair.after.api
	found, err := v.Subscription(r.tenant, api.GetName(), holder)
	if err != nil {
		return err
	}
	plan, err := v.PlanOf(api, found)
	if err != nil {
		return err
	}
	row.Plan = plan.GetName()

	row.GrantedBy = "open"
	if found.IsActive() && (c.isSandbox || found.GetGranted().HasProduction()) {
		row.GrantedBy, row.ApprovedBy, row.GrantedAt = applications.DescribeGrant(found)
	}

	row.countedAs = plans.Key{Tenant: r.tenant, API: api.GetName(), Caller: holder, Sandbox: c.isSandbox}
	row.LastUsedWithin = "unknown"
	if _, application := subscription.ApplicationIn(holder); found.IsActive() || application != "" && len(api.GetPlans()) > 0 {
		row.LastUsedWithin = "never"
	}
	return nil
}

// WriteCSV writes the report with the names of its columns in the first line.
func (c *Callers) WriteCSV(to io.Writer) error {
	records := [][]string{{
		"api", "kind", "name", "application", "owner", "client_id", "key_manager", "api_key", "key_type", "scopes", "user_scopes", "plan",
		"granted_by", "approved_by", "granted_at", "last_used_at", "last_used_within", "started_by",
	}}
	for _, a := range c.Items {
		cells := []string{
			c.API, a.Kind, a.Name, a.Application, a.Owner, a.ClientID, a.KeyManager, a.APIKey, a.KeyType, strings.Join(a.Scopes, " "),
			strings.Join(a.UserScopes, " "), a.Plan, a.GrantedBy, a.ApprovedBy, formatTime(a.GrantedAt), formatTime(a.LastUsedAt),
			a.LastUsedWithin, a.StartedBy,
		}
		for i, cell := range cells {
			cells[i] = counts.DefuseCell(cell)
		}
		records = append(records, cells)
	}
	return csv.NewWriter(to).WriteAll(records)
}

func formatTime(seconds int64) string {
	if seconds == 0 {
		return ""
	}
	return time.Unix(seconds, 0).UTC().Format(time.RFC3339)
}
