package subscriptions

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
)

// ConflictError says that a decision does not fit the state in which the subscription is.
type ConflictError struct {
	Code, Field string
	Text        oauth.Fixed
}

func (e *ConflictError) Error() string { return string(e.Text) }

var errUnseenRequest = &ConflictError{
	Code: "request_changed",
	Text: "the developer has changed this request since she first made it; look at it again, and name its generation in your approval",
}

// Decision holds the members of a subscription that the API's developer sets. Each may be left out.
type Decision struct {
	State string `json:"state"`

	KeyType   string   `json:"key_type"`
	Scopes    []string `json:"scopes"`
	AllScopes *bool    `json:"all_scopes"`

	Plan *string `json:"plan"` // "" follows the API's default

	Reason string `json:"reason"`
}

func (d *Decision) namesScopes() bool { return d.Scopes != nil || d.AllScopes != nil }

func (d *Decision) namesTerms() bool { return d.KeyType != "" || d.namesScopes() }

// editTerms returns a copy of terms with the key type and scopes that d names. For nil, it starts from all keys and the usual scopes.
func (d *Decision) editTerms(api *state.API, terms *state.Terms) (*state.Terms, error) {
	next := &state.Terms{}
	if terms != nil {
		next = proto.CloneOf(terms)
	}

	// The API may have lost its sandbox since, which must not keep the other members from changing.
	if d.KeyType != "" && (d.KeyType != subscription.Sandbox || !next.GetSandboxOnly()) {
		sandboxOnly, err := ParseSubscribedKeyType(api, d.KeyType)
		if err != nil {
			return nil, err
		}
		next.SandboxOnly = sandboxOnly
	}

	switch all := d.AllScopes != nil && *d.AllScopes; {
	case all && d.Scopes != nil:
		return nil, validation.Errorf("scopes", "give either scopes or all_scopes")
	case all:
		next = &state.Terms{SandboxOnly: next.GetSandboxOnly()}
	case d.Scopes != nil:
		scopes, err := ParseScopes(api, d.Scopes)
		if err != nil {
			return nil, err
		}
		next = &state.Terms{SandboxOnly: next.GetSandboxOnly(), Limited: true, Scopes: scopes}
	case d.AllScopes != nil:
		return nil, validation.Errorf("scopes", "name those that the subscription gives, or set all_scopes")
	}
	return next, nil
}

// Create fills in the new subscription s.
func (d *Decision) Create(api *state.API, s *state.Subscription) error {
	if d.Reason != "" {
		return validation.Errorf("reason", "only a declined request has a reason")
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
		return validation.Errorf("state", "requested, active or blocked")
	}
	return d.applyPlan(api, s)
}

// ApplyTo gives s the members that d names. isSeen says that the caller has named the version of s.
func (d *Decision) ApplyTo(api *state.API, s *state.Subscription, isSeen bool) error {
	if d.State == state.SubscriptionDeclined {
		return d.decline(s)
	}
	if d.Reason != "" {
		return validation.Errorf("reason", "only the state declined has a reason")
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
		restOnApprover(s)
		if s.GetGranted() == nil {
			return d.grantFirst(api, s, isSeen)
		}
	default:
		return validation.Errorf("state", "active, blocked or declined; only a developer makes a request, so leave the state out")
	}

	if !d.namesTerms() {
		return nil
	}
	if s.GetGranted() == nil {
		return &ConflictError{Code: "conflict", Text: "nothing is granted yet; approve the request, or create the subscription"}
	}
	granted, err := d.editTerms(api, s.GetGranted())
	s.Granted = granted
	return err
}

// grantFirst grants the terms that d names, and takes those that it leaves out from the request, if there is one.
func (d *Decision) grantFirst(api *state.API, s *state.Subscription, isSeen bool) error {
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
func (d *Decision) decline(s *state.Subscription) error {
	if d.namesTerms() || d.Plan != nil {
		return validation.Errorf("state", "declined gives nothing, so leave key_type, scopes and plan out")
	}
	if !s.IsWaiting() && s.State() != state.SubscriptionDeclined {
		return &ConflictError{
			Code: "conflict", Field: "state",
			Text: "there is no request to decline; to take access away, block or delete the subscription",
		}
	}

	closeRequest(s)
	s.Reason = d.Reason
	return nil
}

// Approval grants a request, or the part of it that KeyType and Scopes name.
type Approval struct {
	KeyType string   `json:"key_type"`
	Scopes  []string `json:"scopes"`
	Plan    *string  `json:"plan"`
}

// ApplyTo grants what s asks for. isSeen says that the caller has named the version of s.
func (a *Approval) ApplyTo(api *state.API, s *state.Subscription, isSeen bool) error {
	switch {
	case s.IsBlock():
		return &ConflictError{Code: "conflict", Text: "the subscription is blocked; unblock it first"}
	case !s.IsWaiting():
		return &ConflictError{
			Code: "conflict",
			Text: "there is no request to approve; to change what is granted, update the subscription",
		}
	case s.GetRevised() && !isSeen:
		return errUnseenRequest
	}

	d := Decision{KeyType: a.KeyType, Scopes: a.Scopes, Plan: a.Plan}
	part, err := d.editTerms(api, s.GetAsked())
	if err != nil {
		return err
	}
	whole := s.GetGranted().With(api, s.GetAsked())
	if part.HasProduction() && !whole.HasProduction() {
		return validation.Errorf("key_type", "the request is only for the sandbox; approve that, and then update the subscription")
	}
	if more := part.ScopesBeyond(api, whole); len(more) > 0 {
		return validation.Errorf("scopes", "the request is not for %.200s; approve it, and then update the subscription", strings.Join(more, ", "))
	}

	answerRequest(s, s.GetGranted().With(api, part))
	return d.applyPlan(api, s)
}

// answerRequest grants terms in answer to what s asks for. After a grant for the sandbox, a request for production stays open.
func answerRequest(s *state.Subscription, granted *state.Terms) {
	staysOpen := s.GetAsked().HasProduction() && !granted.HasProduction()

	s.Granted = granted
	restOnApprover(s)
	closeRequest(s)
	s.Reason = ""
	if staysOpen {
		s.Asked = &state.Terms{Limited: true}
	}
}

// applyPlan sets the plan of s if the decision has one.
func (d *Decision) applyPlan(api *state.API, s *state.Subscription) error {
	if d.Plan == nil {
		return nil
	}
	if *d.Plan != "" && *d.Plan != s.GetPlan() && !slices.Contains(api.GetPlans(), *d.Plan) {
		return validation.Errorf("plan", "the API does not offer it; first add it to the API's plans (it offers %s)",
			cmp.Or(strings.Join(api.GetPlans(), ", "), "no plans"))
	}
	s.Plan = *d.Plan
	return nil
}

// Unblock lifts the block of s, and leaves it the terms that it had.
func Unblock(s *state.Subscription) error {
	if !s.IsBlock() {
		return &ConflictError{Code: "conflict", Text: "the subscription is not blocked"}
	}
	s.Blocked = false
	return nil
}

// ApplyTermsAt gives s, which is granted at another version than the decision is about, the terms and the plan that d names. It gets
// those of the scopes that its version has. Limited to the sandbox of a version without one, it covers no key.
func (d *Decision) ApplyTermsAt(api *state.API, s *state.Subscription) (err error) {
	if d.Plan != nil && d.applyPlan(api, s) != nil {
		return validation.Errorf("plan", "the version %s does not offer it; add it there, or change each version by itself", api.GetName())
	}

	own, known := Decision{AllScopes: d.AllScopes}, api.SubscribableScopes()
	if d.Scopes != nil {
		own.Scopes = slices.DeleteFunc(append([]string{}, d.Scopes...), func(name string) bool { return !slices.Contains(known, name) })
	}
	terms, err := own.editTerms(api, s.GetGranted())
	if err != nil {
		return err
	}
	if d.KeyType != "" {
		terms.SandboxOnly = d.KeyType == subscription.Sandbox
	}
	s.Granted = terms
	return nil
}
