package adminapi

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// apiAccess holds the members of an API that say who may call it, and who decides that (ADR 25).
type apiAccess struct {
	Subscription     string `json:"subscription,omitempty"`
	SubscriptionRole string `json:"subscription_role,omitempty"`
	Sandbox          bool   `json:"sandbox,omitempty"`
	Owner            string `json:"owner,omitempty"`
}

// checkAccess validates the members of apiAccess and access_token_typ, and fills in their defaults. old may be nil.
func (r *request) checkAccess(in *apiBody, old *state.API) (err error) {
	if fieldErr, ok := errors.AsType[*validation.FieldError](clients.CheckTyp(in.Typ)); ok {
		return invalidField(fieldErr.Field, "%s", fieldErr.DetailText())
	}
	in.Subscription = cmp.Or(in.Subscription, state.ByApproval)
	switch {
	case !slices.Contains([]string{state.ByApproval, state.SelfService, state.Open}, in.Subscription):
		return invalidField("subscription", "approval, self_service, or open if callers need none")
	case in.SubscriptionRole != "" && in.Subscription != state.SelfService:
		return invalidField("subscription_role", "this limits self-service; remove it, or set subscription to self_service")
	case len(in.SubscriptionRole) > maxNameLength:
		return invalidField("subscription_role", "at most %d bytes", maxNameLength)
	}
	in.byDeveloper = !r.caller.IsAdmin()
	in.Owner, err = r.resolveOwner(in.Owner, old.GetOwner())
	return err
}

// resolveOwner returns the owner to store for an API. An API developer owns what she writes. An administrator
// names a user by her ID or name, a group, a client or nobody.
func (r *request) resolveOwner(named, stored string) (string, error) {
	if named == "" && !r.caller.IsAdmin() {
		return cmp.Or(stored, r.caller.AsOwner()), nil
	}
	if named == "" || named == stored {
		return named, nil
	}

	if strings.HasPrefix(named, state.GroupOwner) && len(named) <= maxNameLength { // the state machine checks that it exists
		return named, nil
	}
	if id, isClient := strings.CutPrefix(named, state.ClientOwner); isClient && len(id) <= maxID {
		if r.view.Client(r.tenant, id) != nil {
			return named, nil
		}
	}

	user, err := r.findUser(named)
	if err != nil {
		return "", err
	}
	if user == nil {
		return "", invalidField("owner", `must be the ID or name of a user, "group " and a group's name, or "client " and a client's ID`)
	}
	return user.GetId(), nil
}

// storeAccess copies the members that checkAccess has validated into s.
func (b *apiBody) storeAccess(s *state.API) {
	s.AccessTokenTyp = b.Typ
	s.Subscription = b.Subscription
	s.SubscriptionRole = b.SubscriptionRole
	s.Sandbox = b.Sandbox
	s.Owner = b.Owner
	audiences := b.Audience
	if s.IsMCP() {
		audiences = oauth.WithAndWithoutSlash(audiences)
	}
	for _, audience := range audiences {
		if normal := oauth.NormalizeAudience(audience); !slices.Contains(s.NormalAudience, normal) {
			s.NormalAudience = append(s.NormalAudience, normal)
		}
	}
}

// showAccess reverses storeAccess. It adds warnings about what is risky, or probably not meant.
func (b *apiBody) showAccess(s *state.API) {
	b.apiAccess = apiAccess{cmp.Or(s.GetSubscription(), state.ByApproval), s.GetSubscriptionRole(), s.GetSandbox(), s.GetOwner()}
	b.Typ = s.GetAccessTokenTyp()
	if b.Typ == oauth.TypJWT {
		b.Warnings = append(b.Warnings, clients.PlainTypWarning())
	}
	if s.IsMCP() && !s.IsOpen() {
		b.Warnings = append(b.Warnings, "subscription: MCP clients that register themselves have none; to admit them, set it to open")
	}
}
