package adminapi

import (
	"cmp"
	"errors"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi/access"
)

// crossAppBody is the JSON form of a cross-app rule, which lets a client get ID-JAGs for another server.
type crossAppBody struct {
	Description      string   `json:"description,omitempty"`
	Enabled          *bool    `json:"enabled,omitempty"`
	ClientID         string   `json:"client_id"`
	Audience         string   `json:"audience"`
	AudienceClientID string   `json:"audience_client_id,omitempty"`
	Resources        []string `json:"resources,omitempty"`
	Scopes           []string `json:"scopes,omitempty"`
	DetailsTypes     []string `json:"authorization_details_types,omitempty"`
	AllUsers         bool     `json:"all_users,omitempty"`
	Roles            []string `json:"roles,omitempty"`
	Groups           []string `json:"groups,omitempty"`
	SSOClientID      string   `json:"sso_client_id,omitempty"`
	IncludeEmail     bool     `json:"include_email,omitempty"`
}

// crossAppEndpoints returns the endpoints that manage a tenant's cross-app rules.
func (a *api) crossAppEndpoints() []endpoint { return diskEndpoints(a, crossAppCollection) }

// crossAppCollection returns the collection of cross-app rules. It stores the error of a failed read in *readErr.
func crossAppCollection(readErr *error) *collection[crossAppBody] {
	return &collection[crossAppBody]{
		path: "/admin/v1/cross-app-rules", list: "cross-app rules", noun: "cross-app rule",
		rows: func(v *state.View, tenant string) access.Reader[row[crossAppBody]] {
			rules, err := v.CrossAppRules(tenant)
			*readErr = cmp.Or(*readErr, err)
			title := func(rule *state.CrossAppRule) string { return rule.GetClientId() + " " + rule.GetAudience() }
			return rowsOf(rules, crossAppRowOf, (*state.CrossAppRule).GetName, title)
		},
		row: func(v *state.View, tenant, name string) (row[crossAppBody], bool) {
			if len(name) > maxNameLength {
				return row[crossAppBody]{}, false
			}
			rule, err := v.CrossAppRule(tenant, name)
			if !errors.Is(err, state.ErrNotFound) {
				*readErr = cmp.Or(*readErr, err)
			}
			return crossAppRowOf(rule), err == nil
		},
		check: checkCrossAppRule,
		put: func(tenant string, in *row[crossAppBody], expect uint64) command.Command {
			return &command.PutCrossAppRule{Rule: in.Body.toRecord(tenant, in.Name), Expect: expect}
		},
		remove: func(r *request, name string, expect uint64) (command.Command, error) {
			return &command.DeleteCrossAppRule{Tenant: r.tenant, Name: name, Expect: expect}, nil
		},
	}
}

func checkCrossAppRule(r *request, name string, in *crossAppBody) error {
	if err := cmp.Or(checkTexts(name, "", in.Description), checkList("roles", in.Roles), checkList("groups", in.Groups)); err != nil {
		return err
	}
	return grants.CheckCrossAppRule(r.view, in.toRecord(r.tenant, name))
}

func (b *crossAppBody) toRecord(tenant, name string) *state.CrossAppRule {
	return &state.CrossAppRule{
		Tenant: tenant, Name: name, Description: b.Description, Disabled: b.Enabled != nil && !*b.Enabled,
		ClientId: b.ClientID, Audience: b.Audience, AudienceClientId: b.AudienceClientID, SsoClientId: b.SSOClientID,
		Resources: b.Resources, Scopes: b.Scopes, DetailsTypes: b.DetailsTypes,
		AllUsers: b.AllUsers, Roles: b.Roles, Groups: b.Groups, IncludeEmail: b.IncludeEmail,
	}
}

func crossAppRowOf(r *state.CrossAppRule) row[crossAppBody] {
	body := crossAppBody{
		Description: r.GetDescription(), Enabled: new(!r.GetDisabled()),
		ClientID: r.GetClientId(), Audience: r.GetAudience(), AudienceClientID: r.GetAudienceClientId(), SSOClientID: r.GetSsoClientId(),
		Resources: r.GetResources(), Scopes: r.GetScopes(), DetailsTypes: r.GetDetailsTypes(),
		AllUsers: r.GetAllUsers(), Roles: r.GetRoles(), Groups: r.GetGroups(), IncludeEmail: r.GetIncludeEmail(),
	}
	return row[crossAppBody]{Name: r.GetName(), Body: body, Created: toSeconds(r.GetCreatedAt()), Generation: r.GetGeneration()}
}
