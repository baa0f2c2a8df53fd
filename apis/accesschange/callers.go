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

	Scopes     []string `json:"scopes"`
	UserScopes []string `json:"user_scopes"`
	Plan       string   `json:"plan,omitempty"`

	GrantedBy  string `json:"granted_by"`
	ApprovedBy string `json:"approved_by,omitempty"`
	GrantedAt  int64  `json:"granted_at,omitempty"`

	LastUsedAt     int64  `json:"last_used_at,omitempty"`
	LastUsedWithin string `json:"last_used_within"`
}

// ListCallers asks the same questions as Find, about one state. It fails if the store cannot be read, or when ctx ends.
func ListCallers(ctx context.Context, v *state.View, api *state.API, uses counts.LastUses, now time.Time) (*Callers, error) {
	present := newSide(v, api.GetTenant(), now.Unix())
	x := &comparison{ctx: ctx, tenant: api.GetTenant(), before: present, after: present, callers: map[string][]caller{}}
	version, err := present.readVersion(api.GetName())
	if err != nil {
		return nil, err
	}
	pair := &apiPair{name: api.GetName(), before: version, after: version}
	holders, err := x.listHolders(pair, &question{isWhole: true})
	if err != nil {
		return nil, err
	}

	l := &listing{comparison: x, apiPair: pair, uses: uses, passes: map[rights]bool{}, rows: []Access{}}
	for _, holder := range holders {
		if err := cmp.Or(ctx.Err(), l.addHolder(holder)); err != nil {
			return nil, err
		}
	}
	if err := l.addHops(); err != nil {
		return nil, err
	}
	slices.SortStableFunc(l.rows, func(a, b Access) int {
		return cmp.Or(strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), strings.Compare(a.Application, b.Application))
	})

	if len(version.public) > 0 && !api.IsOffline() && !api.HasEnded(present.now) {
		anybody := Access{Kind: "anonymous", Scopes: []string{}, UserScopes: []string{}, GrantedBy: "public", LastUsedWithin: "unknown"}
		l.rows = append(l.rows, anybody)
	}
	return &Callers{API: api.GetName(), Items: l.rows}, nil
}

// listing is the work of ListCallers.
type listing struct {
	*comparison
	apiPair *apiPair
	uses    counts.LastUses
	passes  map[rights]bool
	rows    []Access
}

func (l *listing) addHolder(holder string) error {
	callers, err := l.callersAt(l.apiPair, holder)
	if err != nil {
		return err
	}
	if callers, err = l.addChildAgents(callers); err != nil {
		return err
	}

	at := l.apiPair.after
	for _, c := range callers {
		if at.hasEnded(c) || c.apiKey != nil && !c.apiKey.IsFor(at.api.GetName()) {
			continue
		}
		r, err := at.findRights(c, at.scopes)
		if err != nil {
			return err
		}
		if c.apiKey != nil { // it could be given more, but gateways know only these
			granted := c.apiKey.GrantedScopes()
			r.ownScope = subscription.Keep(r.ownScope, func(name string) bool { return slices.Contains(granted, name) })
		}
		if _, isKnown := l.passes[r]; !isKnown {
			l.passes[r] = at.allowsAny(r)
		}
		if !l.passes[r] {
			continue
		}

		row := l.identify(holder, c)
		row.Scopes, row.UserScopes = listScopesIf(r.forItself, r.ownScope), listScopesIf(r.forUser, r.userScope)
		if err := l.addGrant(&row, holder, c); err != nil {
			return err
		}
		l.rows = append(l.rows, row)
	}
	return nil
}

// addChildAgents returns the callers with the agents that they have started, which have their subscriptions.
func (l *listing) addChildAgents(callers []caller) ([]caller, error) {
	isListed := map[state.ClientRef]bool{}
	for _, c := range callers {
		isListed[c.client] = true
	}

	all := slices.Clip(callers)
	for _, c := range callers {
		agent := l.after.v.Client(l.tenant, c.client.ID).GetAgent()
		if c.client.KeyManager != 0 || agent == nil || agent.Parent() != "" {
			continue
		}
		ids, err := l.after.v.DescendantIDs(l.tenant, c.client.ID)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if ref := (state.ClientRef{Tenant: l.tenant, ID: id}); !isListed[ref] {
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
func (l *listing) identify(holder string, c caller) Access {
	v := l.after.v
	who := applications.DescribeSubscriber(v, &state.Subscription{Tenant: l.tenant, Holder: holder})
	row := Access{Kind: "client", Name: who.ApplicationName, Application: who.Application, KeyType: c.keyType()}
	var owner string
	if app, _ := v.Application(l.tenant, who.Application); app != nil { // the people of another tenant stay unnamed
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
		row.KeyManager = applications.DescribeSubscriber(v, &state.Subscription{Tenant: l.tenant, Holder: c.client.Holder()}).KeyManager
		if client := v.Client(l.tenant, c.client.ID); c.client.KeyManager == 0 {
			row.Name = cmp.Or(row.Name, client.GetName())
			row.StartedBy = client.GetAgent().Parent()
			owner = cmp.Or(owner, client.GetAgent().GetOwner())
		}
	}
	if row.ClientID == unknownClient {
		row.Kind = "other_clients"
		row.ClientID = ""
	}

	user, _ := v.User(l.tenant, owner) // a group or a client is named as it is
	row.Owner = cmp.Or(user.GetUsername(), owner)
	row.Name = cmp.Or(row.Name, row.ClientID, row.Application, row.KeyManager)
	return row
}

// addGrant adds by what the caller is admitted, its plan, and when it has last called.
func (l *listing) addGrant(row *Access, holder string, c caller) error {
	v, api := l.after.v, l.apiPair.after.api
	found, err := v.Subscription(l.tenant, api.GetName(), holder)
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

	use, wasUsed := l.uses[plans.Key{Tenant: l.tenant, API: api.GetName(), Caller: holder, Sandbox: c.isSandbox}]
	_, application := subscription.ApplicationIn(holder)
	switch {
	case wasUsed:
		row.LastUsedAt, row.LastUsedWithin = use.Start, string(use.Within)
	case found.IsActive(), application != "" && len(api.GetPlans()) > 0:
		row.LastUsedWithin = "never"
	default:
		row.LastUsedWithin = "unknown"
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
