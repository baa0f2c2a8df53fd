package applications

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tenants/audit"
)

// SubscriptionInfo is the JSON form of a subscription. It has either an application or a client. Times are Unix seconds.
type SubscriptionInfo struct {
	ID  string `json:"id"`
	API string `json:"api"`

	APITitle      string `json:"api_title,omitempty"`
	APIDisabled   bool   `json:"api_disabled,omitempty"` // gateways refuse every call, whatever the state
	APIDeprecated bool   `json:"api_deprecated,omitempty"`
	APISunsetAt   int64  `json:"api_sunset_at,omitempty"`

	Application     string `json:"application,omitempty"`
	ApplicationName string `json:"application_name,omitempty"`
	SharedBy        string `json:"shared_by,omitempty"` // the tenant that owns the application, if it is another
	ClientID        string `json:"client_id,omitempty"`
	KeyManager      string `json:"key_manager,omitempty"` // of the client; empty if it is gone

	Requester *Requester `json:"requester,omitempty"`
	Groups    []string   `json:"groups,omitempty"`  // the application's team
	Message   string     `json:"message,omitempty"` // of the last request
	Reason    string     `json:"reason,omitempty"`  // why that was declined

	State string `json:"state"`
	Role  string `json:"role,omitempty"` // it is active while the application's owner has this role

	// These are what is granted or, in the state requested, what is asked. KeyType is empty if there is neither.
	KeyType   string   `json:"key_type,omitempty"`
	Scopes    []string `json:"scopes"`
	AllScopes bool     `json:"all_scopes"`           // nobody has named them, and they are all that the API has
	GrantedBy string   `json:"granted_by,omitempty"` // approver or rule

	// These say who has last given more, and when. A grant from before feature level 2 has no name.
	ApprovedBy string `json:"approved_by,omitempty"`
	GrantedAt  int64  `json:"granted_at,omitempty"`

	// MissingScopes are those of an active subscription that its holder cannot get. Scopes has them only if its terms name them.
	MissingScopes []MissingScope `json:"missing_scopes,omitempty"`

	// An active subscription asks for these beyond what it has.
	ProductionRequested bool     `json:"production_requested,omitempty"`
	RequestedScopes     []string `json:"requested_scopes,omitempty"`

	RequestChanged bool `json:"request_changed,omitempty"` // so an approval must name the generation

	Plan          string      `json:"plan,omitempty"`           // the approver's pick
	EffectivePlan *plans.Plan `json:"effective_plan,omitempty"` // that one, or else the API's default

	Warnings []string `json:"warnings,omitempty"` // not in lists

	// Only for those who decide about it.
	NotBlockedAt  []string       `json:"not_blocked_at,omitempty"` // the versions of its API at which a block does not hold
	OtherVersions []OtherVersion `json:"other_versions,omitempty"`

	Generation uint64 `json:"generation"` // the number in the ETag
	CreatedAt  int64  `json:"created_at"`
	UpdatedAt  int64  `json:"updated_at"`
}

// Requester is the person or program that has asked for a subscription, or else the owner of its application.
type Requester struct {
	Username      string `json:"username,omitempty"`
	Name          string `json:"name,omitempty"`
	Email         string `json:"email,omitempty"`
	EmailVerified bool   `json:"email_verified,omitempty"`
	ClientID      string `json:"client_id,omitempty"`
}

// describeRequester returns nil if who, in the form of Application.owner, is nobody or a deleted user.
func describeRequester(v *state.View, tenant, who string) *Requester {
	if id, isClient := strings.CutPrefix(who, state.ClientOwner); isClient {
		return &Requester{ClientID: id}
	}
	user, _ := v.User(tenant, who)
	if user == nil {
		return nil
	}
	return &Requester{Username: user.GetUsername(), Name: user.GetName(), Email: user.GetEmail(), EmailVerified: user.GetEmailVerified()}
}

// CheckText returns a *validation.FieldError unless text can be the message of a request, or the reason for declining it.
func CheckText(field, text string) error {
	hidden := func(r rune) bool { return r != '\n' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) }
	if len(text) > state.MaxSubscriptionText || strings.ContainsFunc(text, hidden) {
		return validation.Errorf(field, "plain text of at most %d bytes", state.MaxSubscriptionText)
	}
	return nil
}

// DescribeSubscription returns the JSON form of a subscription.
func DescribeSubscription(v *state.View, s *state.Subscription) SubscriptionInfo {
	info := DescribeSubscriber(v, s)
	info.State = s.State()
	info.Role = s.GetRole()
	info.Message = s.GetMessage()
	info.Reason = s.GetReason()
	info.Generation = s.GetGeneration()
	info.CreatedAt = s.GetCreatedAt() / 1000
	info.UpdatedAt = s.GetUpdatedAt() / 1000

	api, _ := v.API(s.GetTenant(), s.GetApi()) // without it, there are no scopes and no plan
	plan, _ := v.PlanOf(api, s)
	info.APITitle = api.VersionedTitle()
	info.APIDisabled = api.GetDisabled()
	info.APIDeprecated = api.IsDeprecated()
	info.APISunsetAt = api.GetSunsetAt()
	info.Plan = s.GetPlan()
	info.EffectivePlan = plan.Rule()

	info.Scopes = []string{}
	if s.GetGranted() != nil || s.IsWaiting() {
		info.KeyType = subscription.KeyType(s.Terms().GetSandboxOnly())
		info.Scopes = policy.ListScopesOf(v, s)
		info.AllScopes = hasAllScopes(v, api, s)
	}

	info.GrantedBy, info.ApprovedBy, info.GrantedAt = DescribeGrant(s)

	info.RequestChanged = s.IsWaiting() && s.GetRevised()
	if s.IsActive() {
		info.ProductionRequested = s.GetAsked().HasProduction() && !s.GetGranted().HasProduction()
		info.RequestedScopes = s.GetAsked().ScopesBeyond(api, s.GetGranted())
		info.MissingScopes = findMissingScopes(v, s, info.Scopes)
	}
	if !s.Terms().NamesScopes() {
		info.Scopes = slices.DeleteFunc(info.Scopes, func(name string) bool {
			return slices.ContainsFunc(info.MissingScopes, func(m MissingScope) bool { return m.Scope == name })
		})
	}
	return info
}

// hasAllScopes reports whether granting all of the API's scopes anew would give the holder of s no more.
func hasAllScopes(v *state.View, api *state.API, s *state.Subscription) bool {
	terms := s.Terms()
	if terms.GetByRegistration() {
		_, id := subscription.ClientIn(s.GetHolder())
		if !slices.ContainsFunc(v.Client(s.GetTenant(), id).GetScopes(), v.ScopesOfAPI(s.GetTenant(), s.GetApi()).HasScope) {
			return false
		}
	}
	return !terms.GetLimited() || terms.GetUnnamed() && len(terms.ScopesAt(api)) == len(new(state.Terms).ScopesAt(api))
}

// DescribeGrant says what has granted a subscription's terms, names its approver, and gives the time in Unix seconds.
func DescribeGrant(s *state.Subscription) (grantedBy, approver string, at int64) {
	if s.GetGranted() == nil {
		return "", "", 0
	}

	if at = s.GetGrantedAt(); at == 0 && s.GetCreatedAt() == s.GetUpdatedAt() {
		at = s.GetCreatedAt()
	}
	if s.GetByApprover() {
		return "approver", s.GetApprover(), at / 1000
	}
	return "rule", "", at / 1000
}

func subscriptionID(s *state.Subscription) string {
	return base64.RawURLEncoding.EncodeToString([]byte(s.Name()))
}

// DescribeSubscriber is DescribeSubscription for only the members that say whose subscription it is.
func DescribeSubscriber(v *state.View, s *state.Subscription) SubscriptionInfo {
	info := SubscriptionInfo{ID: subscriptionID(s), API: s.GetApi()}
	if info.SharedBy, info.Application = subscription.ApplicationIn(s.GetHolder()); info.Application != "" {
		app, _ := v.Application(cmp.Or(info.SharedBy, s.GetTenant()), info.Application) // the ID will do
		info.ApplicationName = app.GetName()
		// An API developer can subscribe any application, and must not learn its people that way. Nor those of another tenant.
		if info.SharedBy == "" && s.GetRequester() != "" {
			info.Requester = describeRequester(v, s.GetTenant(), s.GetRequester())
			info.Groups = app.GetGroups()
		}
		return info
	}
	var id uint64
	if id, info.ClientID = subscription.ClientIn(s.GetHolder()); id == 0 {
		info.KeyManager = match.Resident
	}
	for _, m := range v.KeyManagers(s.GetTenant()) {
		if managerID(m) == id {
			info.KeyManager = m.GetName()
		}
	}
	return info
}

// FindSubscription returns the tenant's subscription with a SubscriptionInfo.ID. The error is command.NotFound if there is none.
func FindSubscription(v *state.View, tenant, id string) (*state.Subscription, error) {
	const maxName = 1024
	name, err := base64.RawURLEncoding.Strict().DecodeString(id)
	if err != nil || len(name) > maxName {
		return nil, command.NotFound
	}

	api, holder := subscription.SplitName(string(name))
	s, err := v.Subscription(tenant, api, holder)
	if err != nil {
		return nil, err
	}
	if s == nil {
		return nil, command.NotFound
	}
	return s, nil
}

// ListSubscriptions returns all subscriptions that an application has in the developer's tenant.
func (s *Service) ListSubscriptions(v *state.View, dev *Developer, application string) ([]*state.Subscription, error) {
	app, err := s.Get(v, dev, application)
	if err != nil {
		return nil, err
	}

	// A block that has come from another version must not tell her of one that she cannot find.
	viewer := NewViewer(v, dev)
	isShown := func(s *state.Subscription) bool {
		if s.Terms() != nil {
			return true
		}
		api, _ := v.API(dev.Tenant, s.GetApi()) // a failed read shows it
		return api == nil || viewer.Sees(api)
	}
	found, _, err := v.FindSubscriptions(dev.Tenant, "", app.HolderIn(dev.Tenant), state.Query{Limit: math.MaxInt}, isShown)
	return found, cmp.Or(err, viewer.Err())
}

// GetSubscription returns a subscription of one of the developer's applications. The error is command.NotFound for any other.
func (s *Service) GetSubscription(v *state.View, dev *Developer, id string) (*state.Subscription, error) {
	found, err := FindSubscription(v, dev.Tenant, id)
	if err != nil {
		return nil, err
	}
	owner, application := subscription.ApplicationIn(found.GetHolder())
	if owner != "" || application == "" {
		return nil, command.NotFound
	}
	_, err = s.getForUpdate(v, dev, application)
	return found, err
}

// Subscribed is a subscription after a request for it.
type Subscribed struct {
	*state.Subscription
	IsNew bool
}

// Request is the JSON form of a developer's request for a subscription.
type Request struct {
	Application string   `json:"application"`
	API         string   `json:"api"`
	KeyType     string   `json:"key_type"`
	Scopes      []string `json:"scopes"`
	Message     string   `json:"message"`
}

// Subscribe asks for an application's subscription to an API, and returns it. It is active at once if the API allows
// self-service. Asking again for all keys widens one for the sandbox. With Scopes nil, a new one is for all that are not
// assigned_only, and another keeps its own. result.Seq is 0 if nothing has changed.
func (s *Service) Subscribe(
	ctx context.Context, v *state.View, dev *Developer, in Request,
) (out Subscribed, result command.Result, err error) {
	name := in.API
	app, err := s.getForUpdate(v, dev, in.Application)
	if err != nil {
		return out, result, err
	}
	if err := CheckText("message", in.Message); err != nil {
		return out, result, err
	}

	api, err := s.OpenCatalogue(v, dev).Find(name)
	if err != nil {
		return out, result, err
	}
	if api == nil {
		return out, result, validation.Errorf("api", "there is no such API; the catalogue lists those that you may use")
	}
	if err := checkOpenToPartners(v, dev, app, api); err != nil {
		return out, result, err
	}

	c := &command.RequestSubscription{
		Tenant: dev.Tenant, Api: name, Application: app.GetId(), ByDeveloper: !dev.Admin, Requester: dev.Owner, Message: in.Message,
		Actor: audit.NameActor(ctx),
	}
	if c.SandboxOnly, err = subscriptions.ParseSubscribedKeyType(api, in.KeyType); err != nil {
		return out, result, err
	}
	c.NamesScopes = in.Scopes != nil
	if c.Scopes, err = subscriptions.ParseScopes(api, in.Scopes); err != nil {
		return out, result, err
	}

	old, err := v.Subscription(dev.Tenant, name, app.HolderIn(dev.Tenant))
	if err != nil {
		return out, result, err
	}
	result, err = s.cfg.Propose(ctx, c)
	if result.Reject == command.Conflict {
		return out, result, NewViewer(v, dev).ExplainDeprecation(name, s.cfg.Now())
	}
	if err != nil {
		return out, result, err
	}
	if err := explainBlock(result, name); err != nil {
		return out, result, err
	}

	if v, err = s.cfg.View(ctx, state.Stale); err != nil { // it includes the write
		return out, result, err
	}
	stored, err := v.Subscription(dev.Tenant, name, app.HolderIn(dev.Tenant))
	if err != nil {
		return out, result, err
	}
	if stored == nil {
		return out, result, &Refused{CodeConflict, "the subscription has been deleted in the meantime; ask again"}
	}

	s.PrepareSubscriber(ctx, v, stored) // her keys show what they lack
	return Subscribed{stored, old == nil}, result, nil
}

// Unsubscribe deletes a subscription that GetSubscription returns, unless that would undo a block, or a plan at an open API.
func (s *Service) Unsubscribe(ctx context.Context, v *state.View, dev *Developer, id string) (command.Result, error) {
	old, err := s.GetSubscription(v, dev, id)
	if err != nil {
		return command.Result{}, err
	}
	return s.unsubscribe(ctx, dev, old)
}

// LeaveAllVersions is Unsubscribe at every version of the subscription's API. Blocks at the others stay.
func (s *Service) LeaveAllVersions(ctx context.Context, v *state.View, dev *Developer, id string) (command.Result, error) {
	old, err := s.GetSubscription(v, dev, id)
	if err != nil {
		return command.Result{}, err
	}
	others, err := NewLines(v, dev.Tenant).SubscriptionsBeside(old)
	if err != nil {
		return command.Result{}, err
	}

	for _, other := range slices.DeleteFunc(others, (*state.Subscription).IsBlock) { // first, so that a retry finds the rest
		if result, err := s.unsubscribe(command.WithoutKey(ctx), dev, other); err != nil && !errors.Is(err, command.NotFound) {
			return result, err
		}
	}
	return s.unsubscribe(ctx, dev, old)
}

func (s *Service) unsubscribe(ctx context.Context, dev *Developer, old *state.Subscription) (command.Result, error) {
	deletion := &command.DeleteSubscription{Tenant: dev.Tenant, Api: old.GetApi(), Holder: old.GetHolder(), BySubscriber: true}
	result, err := s.cfg.Propose(ctx, deletion)
	if err != nil {
		return result, err
	}
	if result.Reject == command.Disabled && !old.IsBlock() {
		return result, &Refused{CodeForbidden, fmt.Sprintf("the developer of the API %q has chosen this subscription's plan; ask her to delete it", old.GetApi())}
	}
	return result, explainBlock(result, old.GetApi())
}

func explainBlock(r command.Result, api string) error {
	if r.Reject == command.Disabled {
		return &Refused{CodeForbidden, fmt.Sprintf("the subscription to the API %q is blocked; only its developer can change that", api)}
	}
	return r.Err()
}

// ExplainDeprecation returns the refusal of a new subscriber at a deprecated API. It names the successor, if the viewer may see that.
func (w *Viewer) ExplainDeprecation(name string, now time.Time) error {
	text := fmt.Sprintf("the API %q is deprecated, and takes no new subscribers", name)
	takesHer := func(next *state.API) bool { return !next.IsDeprecated() && w.Sees(next) }
	next, _ := w.v.NewestVersionOf(&state.API{Tenant: w.dev.Tenant, Name: name}, now.Unix(), takesHer) // without it, the text says less
	if next != nil {
		return &Refused{CodeConflict, fmt.Sprintf("%s; subscribe to its successor %q", text, next.GetName())}
	}
	return &Refused{CodeConflict, text + "; ask its developer what to use instead"}
}

// RevokeTokens revokes the tokens that a key has got so far. external says what that does at another key manager.
func (s *Service) RevokeTokens(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (result command.Result, external []state.ExternalRevocation, err error) {
	app, err := s.getForUpdate(v, dev, application)
	if err != nil {
		return result, nil, err
	}
	k, err := s.findKey(v, app, id)
	if err != nil {
		return result, nil, err
	}
	p := state.PrincipalOf(dev.Tenant, []*state.ApplicationKey{k})
	p.ByAdmin = dev.Admin
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	c := &command.RevokeApplicationKey{Tenant: dev.Tenant, Application: application, KeyId: id, ByDeveloper: !dev.Admin}
	if result, err = s.proposeWithNewKey(ctx, c); errors.Is(err, command.Disabled) {
		err = &Refused{CodeForbidden, "this key maps an existing client, whose tokens may be somebody else's; ask an administrator to revoke them"}
	}
	return result, v.ExternalRevocations(p), err
}
