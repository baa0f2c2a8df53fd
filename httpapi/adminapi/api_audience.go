package adminapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// The string values of audience_access, the setting that says which clients may get tokens for an API.
const (
	accessAll    = "all"    // every client of the tenant
	accessListed = "listed" // only clients that have the audience in their resources
)

// audienceRuleLevel is the cluster feature level from which APIs store audience_access and access_token_typ.
const audienceRuleLevel = 2

// audienceAccess is the JSON form of an API's rule on who may get tokens for its audience (ADR 57). It is one
// of the words "all" and "listed", or an object with roles and applications.
type audienceAccess struct {
	word  string
	lists accessLists
}

type accessLists struct {
	Roles        []string `json:"roles,omitempty"`
	Applications []string `json:"applications,omitempty"`
}

// MarshalJSON encodes the rule as the string "all" or "listed", or as an object with roles and applications.
func (a *audienceAccess) MarshalJSON() ([]byte, error) {
	if a.word != "" {
		return json.Marshal(a.word)
	}
	return json.Marshal(a.lists)
}

// UnmarshalJSON decodes the string "all" or "listed", or an object with lists of roles and applications. It
// rejects unknown fields, because a typo would change who has access.
func (a *audienceAccess) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &a.word) == nil && (a.word == accessAll || a.word == accessListed) {
		return nil
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if d.Decode(&a.lists) != nil {
		return invalidField("audience_access", `must be "all", "listed", or an object with the lists roles and applications`)
	}
	return nil
}

// checkAudienceRule validates audience_access and access_token_typ, and sets the default of audience_access.
func (r *request) checkAudienceRule(in *apiBody) error {
	if wrong := new(clients.FieldError); errors.As(clients.CheckTyp(in.Typ), &wrong) {
		return invalidField(wrong.Field, "%s", wrong.Detail)
	}
	if r.view.Counters().Level < audienceRuleLevel {
		if in.Typ != "" || in.Access != nil && in.Access.word != accessListed {
			return conflictError("not_ready", "audience_access", "a member of this cluster still runs an older version; finish the upgrade, then set audience_access or access_token_typ")
		}
		in.Access = &audienceAccess{word: accessListed}
	}
	if in.Access == nil {
		in.Access = &audienceAccess{word: accessAll}
	}
	if err := checkList("audience_access.roles", in.Access.lists.Roles); err != nil {
		return err
	}
	return checkList("audience_access.applications", in.Access.lists.Applications)
}

// storeAudienceRule copies the validated audience_access and access_token_typ into s.
func (b *apiBody) storeAudienceRule(s *state.API) {
	s.AccessTokenTyp = b.Typ
	if b.Access.word != accessListed {
		s.AudienceAccess = &state.AudienceAccess{All: b.Access.word == accessAll, Roles: b.Access.lists.Roles, Applications: b.Access.lists.Applications}
	}
	if s.AudienceAccess == nil && s.AccessTokenTyp == "" && !s.IsMCP() {
		return // the token endpoint needs nothing of this API
	}
	audiences := b.Audience
	if s.IsMCP() {
		audiences = oauth.WithBothEndings(audiences)
	}
	for _, audience := range audiences {
		if normal := oauth.NormalizeAudience(audience); !slices.Contains(s.NormalAudience, normal) {
			s.NormalAudience = append(s.NormalAudience, normal)
		}
	}
}

// showAudienceRule copies the audience_access and access_token_typ settings from the stored API s to the
// response b. It adds warnings if they are risky or have no effect.
func (b *apiBody) showAudienceRule(s *state.API) {
	switch access := s.GetAudienceAccess(); {
	case access == nil:
		b.Access = &audienceAccess{word: accessListed}
	case access.GetAll():
		b.Access = &audienceAccess{word: accessAll}
	default:
		b.Access = &audienceAccess{lists: accessLists{access.GetRoles(), access.GetApplications()}}
	}
	b.Typ = s.GetAccessTokenTyp()
	if b.Typ == oauth.TypJWT {
		b.Warnings = append(b.Warnings, clients.PlainTypWarning().String())
	}
	if len(s.GetAudience()) == 0 && (b.Typ != "" || b.Access.word == "") {
		b.Warnings = append(b.Warnings, "audience: access_token_typ and audience_access apply to tokens for the API's audience, and this API has none; set audience")
	}
}
