package adminapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens"
)

// The string values of audience_access, the setting that says which clients may get tokens for an API.
const (
	accessAll    = "all"    // every client of the tenant
	accessListed = "listed" // only clients that have the audience in their resources
)

// audienceAccess is the JSON form of an API's rule on who may get tokens for its audience (ADR 25). It is
// "all", "listed", or an object with roles and applications.
type audienceAccess struct {
	word  string
	lists accessLists
}

type accessLists struct {
	Roles        []string `json:"roles,omitempty"`
	Applications []string `json:"applications,omitempty"`
}

// MarshalJSON encodes the rule as a word, or as an object with roles and applications.
func (a *audienceAccess) MarshalJSON() ([]byte, error) {
	if a.word != "" {
		return json.Marshal(a.word)
	}
	return json.Marshal(a.lists)
}

// UnmarshalJSON decodes one of the words, or an object with lists of roles and applications. It
// rejects unknown fields, because a typo would change who has access.
func (a *audienceAccess) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &a.word) == nil && slices.Contains([]string{accessAll, accessListed}, a.word) {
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
	if fieldErr, ok := errors.AsType[*validation.FieldError](clients.CheckTyp(in.Typ)); ok {
		return invalidField(fieldErr.Field, "%s", fieldErr.Detail)
	}
	if in.Access == nil {
		in.Access = &audienceAccess{word: accessAll}
	}
	isRestricted := in.Access.word != accessAll
	isEnabled := in.Enabled == nil || *in.Enabled
	if isRestricted && isEnabled && slices.ContainsFunc(in.Audience, r.isIssuer) {
		return invalidField("audience", "this is the address of Keyraft itself, for which every client gets tokens; give a restricted API an audience of its own")
	}
	if err := checkList("audience_access.roles", in.Access.lists.Roles); err != nil {
		return err
	}
	return checkList("audience_access.applications", in.Access.lists.Applications)
}

// isIssuer reports whether audience is a spelling of the issuer of any tenant.
func (r *request) isIssuer(audience string) bool {
	return slices.ContainsFunc(oauth.WithBothEndings([]string{oauth.NormalizeAudience(audience)}), func(form string) bool {
		_, found := tokens.TenantOf(r.view, form)
		return found
	})
}

// storeAudienceRule copies the validated audience_access and access_token_typ into s.
func (b *apiBody) storeAudienceRule(s *state.API) {
	s.AccessTokenTyp = b.Typ
	s.AudienceAccess = &state.AudienceAccess{
		All: b.Access.word == accessAll, Roles: b.Access.lists.Roles, Applications: b.Access.lists.Applications,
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
	case access.GetAll():
		b.Access = &audienceAccess{word: accessAll}
	case len(access.GetRoles())+len(access.GetApplications()) == 0:
		b.Access = &audienceAccess{word: accessListed}
	default:
		b.Access = &audienceAccess{lists: accessLists{access.GetRoles(), access.GetApplications()}}
	}
	b.Typ = s.GetAccessTokenTyp()
	if b.Typ == oauth.TypJWT {
		b.Warnings = append(b.Warnings, clients.PlainTypWarning())
	}
}
