package adminapi

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
)

var errUnseenRequest = conflictError("request_changed", "",
	"the developer has changed this request since she first made it; look at it again, and name its generation in your approval")

// decision holds the members of a subscription that the API's developer sets. Each may be left out.
type decision struct {
	State string `json:"state"`

	KeyType   string   `json:"key_type"`
	Scopes    []string `json:"scopes"`
	AllScopes *bool    `json:"all_scopes"`

	Plan *string `json:"plan"` // "" follows the API's default

	Reason string `json:"reason"`
}

func (d *decision) namesScopes() bool { return d.Scopes != nil || d.AllScopes != nil }

func (d *decision) namesTerms() bool { return d.KeyType != "" || d.namesScopes() }

// editTerms returns a copy of terms with the key type and scopes that d names. For nil, it starts from all keys and the usual scopes.
func (d *decision) editTerms(api *state.API, terms *state.Terms) (*state.Terms, error) {
	next := &state.Terms{}
	if terms != nil {
		next = proto.CloneOf(terms)
	}

	// The API may have lost its sandbox since, which must not keep the other members from changing.
	if d.KeyType != "" && (d.KeyType != applications.Sandbox || !next.GetSandboxOnly()) {
		sandboxOnly, err := applications.ParseSubscribedKeyType(api, d.KeyType)
		if err != nil {
			return nil, err
		}
		next.SandboxOnly = sandboxOnly
	}

	switch all := d.AllScopes != nil && *d.AllScopes; {
	case all && d.Scopes != nil:
		return nil, invalidField("scopes", "give either scopes or all_scopes")
	case all:
		next.Limited = false
		next.Scopes = nil
	case d.Scopes != nil:
		scopes, err := applications.ParseScopes(api, d.Scopes)
		if err != nil {
			return nil, err
		}
		next.Limited = true
		next.Scopes = scopes
	case d.AllScopes != nil:
		return nil, invalidField("scopes", "name those that the subscription gives, or set all_scopes")
	}
	return next, nil
}

// create fills in the new subscription s.
func (d *decision) create(api *state.API, s *state.Subscription) error {
	if d.Reason != "" {
		return invalidField("reason", "only a declined request has a reason")
	}
	terms, err := d.editTerms(api, nil)
	if err != nil {
		return err
	}

	switch cmp.Or(d.State, state.SubscriptionActive) {
	case state.SubscriptionActive:
		s.Granted = terms
	case state.SubscriptionRequested:
		s.Asked = terms
	case state.SubscriptionBlocked:
		s.Blocked = true
		if d.namesTerms() {
			s.Granted = terms
		}
	default:
		return invalidField("state", "requested, active or blocked")
	}
	return d.applyPlan(api, s)
}

// applyTo gives s the members that d names. isSeen says that the caller has named the version of s.
func (d *decision) applyTo(api *state.API, s *state.Subscription, isSeen bool) error {
	if d.State == state.SubscriptionDeclined {
		return d.decline(s)
	}
	if d.Reason != "" {
		return invalidField("reason", "only the state declined has a reason")
	}
	if err := d.applyPlan(api, s); err != nil {
		return err
	}

	switch d.State {
	case "":
	case state.SubscriptionBlocked:
		s.Blocked = true
	case state.SubscriptionActive:
		s.Blocked = false
		s.ByApprover = true
		s.Role = ""
		if s.GetGranted() == nil {
			return d.grantFirst(api, s, isSeen)
		}
	default:
		return invalidField("state", "active, blocked or declined; only a developer makes a request, so leave the state out")
	}

	if !d.namesTerms() {
		return nil
	}
	if s.GetGranted() == nil {
		return conflictError("conflict", "", "nothing is granted yet; approve the request, or create the subscription")
	}
	granted, err := d.editTerms(api, s.GetGranted())
	s.Granted = granted
	return err
}

// grantFirst grants the terms that d names, and takes those that it leaves out from the request, if there is one.
func (d *decision) grantFirst(api *state.API, s *state.Subscription, isSeen bool) error {
	namesAll := d.KeyType != "" && d.namesScopes()
	if s.GetRevised() && !isSeen && !namesAll {
		return errUnseenRequest
	}

	granted, err := d.editTerms(api, s.GetAsked())
	if err != nil {
		return err
	}
	answerRequest(s, granted)
	return nil
}

// decline answers what s asks for with no. It keeps what is granted.
func (d *decision) decline(s *state.Subscription) error {
	if d.namesTerms() || d.Plan != nil {
		return invalidField("state", "declined gives nothing, so leave key_type, scopes and plan out")
	}
	if !s.IsWaiting() && s.State() != state.SubscriptionDeclined {
		return conflictError("conflict", "state", "there is no request to decline; to take access away, block or delete the subscription")
	}

	s.Asked = nil
	s.Revised = false
	s.Reason = d.Reason
	return applications.CheckText("reason", d.Reason)
}

// approval grants a request, or the part of it that KeyType and Scopes name.
type approval struct {
	KeyType string   `json:"key_type"`
	Scopes  []string `json:"scopes"`
	Plan    *string  `json:"plan"`
}

func (a *approval) applyTo(api *state.API, s *state.Subscription, isSeen bool) error {
	switch {
	case s.IsBlock():
		return conflictError("conflict", "", "the subscription is blocked; unblock it first")
	case !s.IsWaiting():
		return conflictError("conflict", "", "there is no request to approve; to change what is granted, update the subscription")
	case s.GetRevised() && !isSeen:
		return errUnseenRequest
	}

	d := decision{KeyType: a.KeyType, Scopes: a.Scopes, Plan: a.Plan}
	part, err := d.editTerms(api, s.GetAsked())
	if err != nil {
		return err
	}
	whole := s.GetGranted().With(api, s.GetAsked())
	if part.HasProduction() && !whole.HasProduction() {
		return invalidField("key_type", "the request is only for the sandbox; approve that, and then update the subscription")
	}
	if more := part.ScopesBeyond(api, whole); len(more) > 0 {
		return invalidField("scopes", "the request is not for %.200s; approve it, and then update the subscription", strings.Join(more, ", "))
	}

	answerRequest(s, s.GetGranted().With(api, part))
	return d.applyPlan(api, s)
}

// answerRequest grants terms in answer to what s asks for. After a grant for the sandbox, a request for production stays open.
func answerRequest(s *state.Subscription, granted *state.Terms) {
	staysOpen := s.GetAsked().HasProduction() && !granted.HasProduction()

	s.Granted = granted
	s.ByApprover = true
	s.Role = ""
	s.Asked = nil
	s.Revised = false
	s.Reason = ""
	if staysOpen {
		s.Asked = &state.Terms{Limited: true}
	}
}
