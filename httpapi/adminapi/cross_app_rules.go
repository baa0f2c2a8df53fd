package adminapi

import (
	"cmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/storetag"
)

// crossAppBody is the JSON form of a cross-app rule, which lets a client get ID-JAGs for another server.
type crossAppBody struct {
	Description      string   `json:"description,omitempty" store:"Description"`
	Enabled          *bool    `json:"enabled,omitempty" store:"!Disabled"`
	ClientID         string   `json:"client_id" store:"ClientId"`
	Audience         string   `json:"audience" store:"Audience"`
	AudienceClientID string   `json:"audience_client_id,omitempty" store:"AudienceClientId"`
	Resources        []string `json:"resources,omitempty" store:"Resources"`
	Scopes           []string `json:"scopes,omitempty" store:"Scopes"`
	DetailsTypes     []string `json:"authorization_details_types,omitempty" store:"DetailsTypes"`
	AllUsers         bool     `json:"all_users,omitempty" store:"AllUsers"`
	Roles            []string `json:"roles,omitempty" store:"Roles"`
	Groups           []string `json:"groups,omitempty" store:"Groups"`
	SSOClientID      string   `json:"sso_client_id,omitempty" store:"SsoClientId"`
	IncludeEmail     bool     `json:"include_email,omitempty" store:"IncludeEmail"`
}

var crossAppFields = storetag.MustMap[crossAppBody, state.CrossAppRule]()

// crossAppEndpoints returns the endpoints that manage a tenant's cross-app rules.
func (a *api) crossAppEndpoints() []endpoint { return diskEndpoints(a, crossAppCollection) }

// crossAppCollection returns the collection of cross-app rules. It stores the error of a failed read in *readErr.
func crossAppCollection(readErr *error) *collection[crossAppBody] {
	return &collection[crossAppBody]{
		path: "/admin/v1/cross-app-rules", list: "cross-app rules", noun: "cross-app rule", joinsDryRun: true,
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
			*readErr = cmp.Or(*readErr, err)
			return crossAppRowOf(rule), rule != nil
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
	if err := checkTexts(name, "", in.Description); err != nil {
		return err
	}
	if err := checkList("roles", in.Roles); err != nil {
		return err
	}
	if err := checkList("groups", in.Groups); err != nil {
		return err
	}
	return grants.CheckCrossAppRule(r.view, in.toRecord(r.tenant, name))
}

func (b *crossAppBody) toRecord(tenant, name string) *state.CrossAppRule {
	return crossAppFields.ToRecord(b, &state.CrossAppRule{Tenant: tenant, Name: name})
}

func crossAppRowOf(r *state.CrossAppRule) row[crossAppBody] {
	body := crossAppFields.ToBody(r)
	return row[crossAppBody]{Name: r.GetName(), Body: body, Created: toSeconds(r.GetCreatedAt()), Generation: r.GetGeneration()}
}
