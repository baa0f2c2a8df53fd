package clients

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Author identifies who creates or changes a client registration. The zero value is an unnamed tenant
// administrator.
type Author struct {
	Name string // as in the audit log
	// Developer marks an author who cannot approve clients. Their new clients are not approved, and a client
	// loses its approval when they widen its access.
	Developer bool
	// MayChooseURL lets the author register a client whose ID is a URL. Such a client replaces the metadata
	// document at that URL, so only administrators may do that.
	MayChooseURL bool
	// Registrant is the ID of a user whose applications a new client manages with its own tokens, as at WSO2.
	Registrant string
}

// decideApproval decides whether a client counts as approved by an administrator after it changes from old
// (nil for a new client) to next. It returns the approval to store, which is empty if there is none.
func (r *Registration) decideApproval(v *state.View, old, next *state.Client) *state.Approval {
	approved := &state.Approval{By: cmp.Or(r.Author.Name, "administrator"), Registrant: r.Author.Registrant}
	none := &state.Approval{}
	switch {
	case r.Author.Developer:
		return inheritApproval(old, next)
	case r.Approved != nil && !*r.Approved:
		return none
	case old == nil:
		return approved
	case old.IsApproved():
		return old.GetApproval()
	case r.Approved != nil, addsPrivilege(old, next), addsAssignedScope(v, old, next):
		return approved
	}
	return none
}

// listDeveloperResources returns the resources of next that a developer has added, now or earlier.
func (r *Registration) listDeveloperResources(old, next *state.Client) []string {
	return slices.DeleteFunc(slices.Clone(next.GetResources()), func(audience string) bool {
		if oauth.HasAudience(old.GetResources(), audience) {
			return old.IsAssignedResource(audience)
		}
		return !r.Author.Developer
	})
}

// inheritApproval returns the administrator approval that a client keeps after a non-administrator edits it.
// The approval is lost if the edit widens the client's access, or changes what users see of it.
func inheritApproval(old, next *state.Client) *state.Approval {
	wasApproved := old != nil && old.IsApproved()
	if !wasApproved || next.IsWiderThan(old) || !next.LooksLike(old) {
		return &state.Approval{}
	}
	return old.GetApproval()
}

// addsPrivilege reports whether an update gives a client a privilege that needs an administrator's approval.
// An administrator who grants such a privilege implicitly approves the client.
func addsPrivilege(old, next *state.Client) bool {
	adminScopes := slices.DeleteFunc(slices.Clone(next.GetScopes()), func(scope string) bool {
		return !oauth.IsAdminScope(scope) && scope != oauth.ScopeRevoke
	})
	return addsItem(adminScopes, old.GetScopes()) ||
		next.GetSkipConsent() && !old.GetSkipConsent() ||
		next.GetIntrospectAny() && !old.GetIntrospectAny() ||
		next.GetIntrospectAudience() && !old.GetIntrospectAudience() && !old.GetIntrospectAny() ||
		next.GetExchangeImpersonation() && !old.GetExchangeImpersonation() ||
		addsItem(next.GetAllowedOrigins(), old.GetAllowedOrigins()) ||
		addsItem(next.GetExchangeSubjects(), old.GetExchangeSubjects()) ||
		addsItem(next.GetExchangeAudiences(), old.GetExchangeAudiences()) ||
		addsClaims(old, next)
}

// addsAssignedScope reports whether an update adds a scope that works only for approved clients.
func addsAssignedScope(v *state.View, old, next *state.Client) bool {
	return slices.ContainsFunc(next.GetScopes(), func(name string) bool {
		return isAssignedOnly(v, next.GetTenant(), name) && !slices.Contains(old.GetScopes(), name)
	})
}

func isAssignedOnly(v *state.View, tenant, name string) bool {
	scope := v.Scope(tenant, name)
	return scope.GetAssignedOnly()
}

// privilegedFields lists the fields set in r that apply only after an administrator approves the client.
func (r *Registration) privilegedFields() []string {
	var names []string
	for _, m := range [...]struct {
		name string
		set  bool
	}{
		{"skip_consent", r.SkipConsent},
		{"allowed_origins", len(r.AllowedOrigins) > 0},
		{"introspection", r.Introspection == introspectAudience || r.Introspection == introspectAny},
		{"token_exchange_subjects", len(r.ExchangeSubjects) > 0},
		{"token_exchange_audiences", len(r.ExchangeAudiences) > 0},
		{"token_exchange_impersonation", r.ExchangeImpersonation},
		{"claim_rules", len(r.ClaimRules) > 0},
		{"roles", len(r.Roles) > 0},
		{"groups", len(r.Groups) > 0},
		{"attributes", len(r.Attributes) > 0},
		{"extra_audiences", len(r.ExtraAudiences) > 0},
		{"access_token_profile", r.AccessTokenProfile == ProfileKeycloak},
	} {
		if m.set {
			names = append(names, m.name)
		}
	}
	return names
}

// ApproveBy marks the client as approved (r.Approved) if an administrator's JSON merge patch sets a field that
// needs approval. It does nothing if the patch sets "approved" explicitly.
func (r *Registration) ApproveBy(patch map[string]json.RawMessage) error {
	if _, isSet := patch["approved"]; isSet {
		return nil
	}
	r.Approved = nil
	given, err := RegistrationOf(patch)
	if err != nil {
		return err
	}
	if len(given.privilegedFields()) > 0 {
		r.Approved = new(true)
	}
	return nil
}

// Waiting lists a shared client's settings that the receiving tenant has not yet accepted.
type Waiting struct {
	Scope                  string   `json:"scope,omitempty"`
	GrantTypes             []string `json:"grant_types,omitempty"`
	ResponseTypes          []string `json:"response_types,omitempty"`
	RedirectURIs           []string `json:"redirect_uris,omitempty"`
	PostLogoutRedirectURIs []string `json:"post_logout_redirect_uris,omitempty"`
	RequestURIs            []string `json:"request_uris,omitempty"`
	DetailsTypes           []string `json:"authorization_details_types,omitempty"`
	Resources              []string `json:"resources,omitempty"`
	InitiateLoginURI       string   `json:"initiate_login_uri,omitempty"`
	FrontchannelLogoutURI  string   `json:"frontchannel_logout_uri,omitempty"`
	BackchannelLogoutURI   string   `json:"backchannel_logout_uri,omitempty"`
}

// WaitingFor returns the settings, such as scopes and redirect URIs, that a shared client has in its owner's
// tenant but not yet in c. c is the client's copy in a tenant that it is shared with. The result is nil if
// nothing is missing or c is not such a copy.
func WaitingFor(v *state.View, c *state.Client) *Waiting {
	if c.GetSharedBy() == "" {
		return nil
	}

	original := v.Client(c.GetSharedBy(), c.GetId())
	missing := func(now, have []string) []string {
		return slices.DeleteFunc(slices.Clone(now), func(s string) bool { return slices.Contains(have, s) })
	}
	other := func(now, have string) string {
		if now == have {
			return ""
		}
		return now
	}

	w := &Waiting{
		Scope:                  strings.Join(missing(original.GetScopes(), c.GetScopes()), " "),
		GrantTypes:             missing(original.GetGrantTypes(), c.GetGrantTypes()),
		ResponseTypes:          missing(original.GetResponseTypes(), c.GetResponseTypes()),
		RedirectURIs:           missing(original.GetRedirectUris(), c.GetRedirectUris()),
		PostLogoutRedirectURIs: missing(original.GetPostLogoutRedirectUris(), c.GetPostLogoutRedirectUris()),
		RequestURIs:            missing(original.GetRequestUris(), c.GetRequestUris()),
		DetailsTypes:           missing(original.GetDetailsTypes(), c.GetDetailsTypes()),
		Resources:              missing(original.GetResources(), c.GetResources()),
		InitiateLoginURI:       other(original.GetInitiateLoginUri(), c.GetInitiateLoginUri()),
		FrontchannelLogoutURI:  other(original.GetFrontchannelLogoutUri(), c.GetFrontchannelLogoutUri()),
		BackchannelLogoutURI:   other(original.GetBackchannelLogoutUri(), c.GetBackchannelLogoutUri()),
	}
	if text, err := json.Marshal(w); err != nil || string(text) == "{}" {
		return nil
	}
	return w
}

// copyMembers returns the JSON names of the client fields that a tenant may change when another tenant owns
// the client and shares it (see state.FieldAccess and state.FieldPrivilege).
func copyMembers() []string {
	return []string{
		"approved", "only_roles", "identity_provider", "scope", "grant_types", "response_types", "authorization_details_types",
		"redirect_uris", "post_logout_redirect_uris", "request_uris",
		"initiate_login_uri", "frontchannel_logout_uri", "backchannel_logout_uri", "subject_type", "sector_identifier_uri", "allowed_origins",
		"resources", "default_audience", "access_token_typ", "id_token_claims", "skip_consent", "introspection",
		"token_exchange_subjects", "token_exchange_audiences", "token_exchange_impersonation",
		"claim_rules", "roles", "groups", "attributes", "extra_audiences",
		"access_token_lifetime", "user_access_token_lifetime", "id_token_lifetime", "refresh_token_lifetime",
		"refresh_token_idle_lifetime", "refresh_grace", "refresh_token_rotation",
		"offline_token_lifetime", "offline_token_idle_lifetime", "default_scopes",
	}
}

// checkCopy validates r as an update of the client old. If another tenant owns old and shares it, and r
// changes a field that only the owner may change, it returns a *validation.FieldError.
func (r *Registration) checkCopy(old *state.Client) error {
	if old.GetSharedBy() == "" {
		return nil
	}

	members := func(r *Registration) (map[string]json.RawMessage, error) {
		text, err := json.Marshal(r)
		if err != nil {
			return nil, err
		}
		out := map[string]json.RawMessage{}
		err = json.Unmarshal(text, &out)
		return out, err
	}

	before, err := members(&FromClient(old).Registration)
	if err != nil {
		return err
	}
	after, err := members(r)
	if err != nil {
		return err
	}

	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range names {
		if !slices.Contains(copyMembers(), name) && !bytes.Equal(before[name], after[name]) {
			return fieldErrorf(name, "the client belongs to the tenant %s, and only that tenant can change this field; leave it unchanged, or stop sharing the application", old.GetSharedBy())
		}
	}
	return nil
}
