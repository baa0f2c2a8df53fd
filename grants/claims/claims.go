// Package claims applies the claim rules of a tenant, a client and the granted scopes (ADR 7). Access tokens, ID
// tokens, userinfo, introspection, the consent page and the preview all get their custom claims from it.
package claims

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// Token describes the token for which rules are applied.
type Token struct {
	View      *state.View
	Tenant    *state.Tenant
	Client    *state.Client // that gets the token
	Scope     string        // as granted
	Subject   string        // sub
	Principal verify.Principal
	// User is the subject if that is a user. For a workload it holds the asserted roles, or is nil.
	User *state.User
	// Consented lists the claims to which the user has agreed. It counts if no administrator has approved Client.
	Consented []string

	application *state.Application // of Client, once a rule has read it
	readErr     error              // why it could not be read
}

// AccessToken returns the custom claims of the access token. asserted holds those that a trusted issuer maps, over
// which a rule wins. It returns invalid_request if they are too large. Without any, it does not allocate.
func (t *Token) AccessToken(asserted []*state.Attribute) ([]tokens.Claim, error) {
	var root node
	rules := t.rulesFor(clients.InAccessToken)
	t.apply(&root, rules)
	for _, a := range asserted {
		if root.find(a.GetName()) == nil && !oauth.ReservedClaim(strings.ToLower(a.GetName())) {
			root.child(a.GetName()).value = string(a.GetJson())
		}
	}
	t.limitProofs(&root, rules)

	claims := root.encode()
	if t.readErr != nil {
		return claims, t.readErr
	}
	return claims, checkSize(claims)
}

// IDToken returns the custom claims of the ID token. released holds the user's claims that the client asked for
// and may have, over which a rule wins. It returns invalid_request if the rules give too much.
func (t *Token) IDToken(released []identity.Claim) ([]tokens.Claim, error) {
	var root node
	t.apply(&root, t.rulesFor(clients.InIDToken))
	if t.readErr != nil {
		return nil, t.readErr
	}
	if err := checkSize(root.encode()); err != nil {
		return nil, err
	}

	t.addReleased(&root, released, clients.InIDToken)
	return root.encode(), nil
}

// Userinfo returns the claims of the userinfo response, without sub (OpenID Connect Core §5.3.2). named lists the
// claims that the client may have besides those of its scopes.
func (t *Token) Userinfo(named []string) []tokens.Claim {
	var root node
	t.apply(&root, t.rulesFor(clients.InUserinfo))
	names := append(identity.ScopeClaims(t.View, t.Tenant.GetId(), t.Scope), named...)
	t.addReleased(&root, identity.UserClaims(t.View, t.User, names), clients.InUserinfo)
	return root.encode()
}

// Introspection adds the claims that only introspection shows to a response. The token's own claims stay,
// except for a proof that would vouch for an added address or number.
func (t *Token) Introspection(response *tokens.Introspection) {
	var root node
	rules := t.rulesFor(clients.InIntrospection)
	t.apply(&root, rules)
	if len(root.children) == 0 {
		return
	}
	if own := response.CustomClaims(); len(own) > 0 {
		root.merge(string(own))
	}
	t.limitProofs(&root, rules)
	response.SetCustomClaims(root.encode())
}

// CompleteIntrospection calls Introspection for the token that a response describes. It reads from disk only if
// there is a rule to apply, and fails only if that does.
func CompleteIntrospection(v *state.View, response *tokens.Introspection) (err error) {
	if !response.Active {
		return nil
	}
	t := Token{View: v, Scope: response.Scope, Subject: response.Subject, Principal: response.Principal}
	t.Tenant = v.Tenant(response.Tenant)
	t.Client = v.Client(response.Tenant, response.ClientID)
	if len(t.rulesFor(clients.InIntrospection)) == 0 {
		return nil
	}
	if t.Principal == verify.PrincipalUser {
		if t.User, err = v.UserBySubject(response.Tenant, t.Subject); t.User != nil {
			err = t.LoadConsent()
		}
		if err == nil {
			t.User, err = identity.UserOfToken(v, t.User, response.DerivedFrom)
		}
		if err != nil {
			return err
		}
	}
	t.Introspection(response)
	return t.readErr
}

// LoadConsent sets Consented from the user's stored consent, if the client needs it.
func (t *Token) LoadConsent() error {
	if t.Client.IsApproved() {
		return nil
	}
	consent, err := t.View.ValidConsent(t.Tenant.GetId(), t.User.GetId(), t.Client.GetId())
	if consent == nil {
		return err
	}
	t.Consented = consent.GetClaims()
	return nil
}

// NeedingConsent returns the names of the claims that the client gets only if the user agrees. A name can repeat.
func (t *Token) NeedingConsent() (names []string) {
	targets := []string{clients.InAccessToken, clients.InIntrospection}
	if t.hasScope("openid") {
		targets = append(targets, clients.InIDToken, clients.InUserinfo)
	}
	for _, target := range targets {
		for _, rule := range t.rulesFor(target) {
			if t.needsConsent(rule) && t.valueOf(rule) != "" {
				names = append(names, clients.ClaimNameOf(rule))
			}
		}
	}
	return names
}

// needsConsent reports whether a rule tells an unapproved client more about a user than its scopes do.
func (t *Token) needsConsent(rule *state.ClaimRule) bool {
	source := rule.GetSource()
	if t.Principal != verify.PrincipalUser || t.Client.IsApproved() || !readsSubject(source) {
		return false
	}
	name := clients.ClaimNameOf(rule)
	keepsName := source == name || source == clients.AttributeSource+name || source == clients.SourceAnyEmail
	return !keepsName || !slices.Contains(identity.ScopeClaims(t.View, t.Tenant.GetId(), t.Scope), name)
}

// rulesFor returns the rules that write to target, the weakest first. The rules of the tenant and of the profile
// are defaults, which a client's rule for the same claim replaces.
func (t *Token) rulesFor(target string) []*state.ClaimRule {
	settings := t.Tenant.GetSettings()
	var own, profile []*state.ClaimRule
	if t.Client.IsApproved() {
		own = t.appendMatching(nil, target, t.Client.GetClaimRules())
		profile = profileOf(t.Client)
	}
	tenantRules := t.appendMatching(nil, target, settings.GetClaimRules())
	rules := append(dropCovered(t.appendMatching(nil, target, profile), tenantRules), tenantRules...)
	rules = dropCovered(rules, own)
	var scopes []*state.Scope
	for name := range strings.SplitSeq(t.Scope, " ") {
		if scope := t.View.Scope(t.Tenant.GetId(), name); len(scope.GetClaimRules()) > 0 {
			scopes = append(scopes, scope)
		}
	}
	// The order in the request must not decide which value wins.
	slices.SortFunc(scopes, func(a, b *state.Scope) int { return strings.Compare(a.GetName(), b.GetName()) })
	for _, scope := range scopes {
		rules = t.appendMatching(rules, target, scope.GetClaimRules())
	}
	if len(rules) == 0 {
		return own
	}
	return append(t.dropOverruled(rules, target), own...)
}

// dropOverruled removes the rules for whose claims an ancestor of the agent, or the unapproved client, has a different
// rule. A client could otherwise escape a narrower rule by starting a child, or by an edit that ends its approval.
func (t *Token) dropOverruled(rules []*state.ClaimRule, target string) []*state.ClaimRule {
	var limits []*state.ClaimRule
	if !t.Client.IsApproved() {
		limits = t.appendMatching(limits, target, t.Client.GetClaimRules())
	}
	for _, id := range t.Client.GetAgent().GetAncestors() {
		ancestor := t.View.Client(t.Tenant.GetId(), id)
		limits = t.appendMatching(limits, target, ancestor.GetClaimRules())
	}
	for _, stronger := range limits {
		rules = slices.DeleteFunc(rules, func(rule *state.ClaimRule) bool {
			return (clients.CoversClaim(stronger, rule) || clients.CoversClaim(rule, stronger)) && !proto.Equal(rule, stronger)
		})
	}
	return rules
}

func dropCovered(defaults, stronger []*state.ClaimRule) []*state.ClaimRule {
	return slices.DeleteFunc(defaults, func(rule *state.ClaimRule) bool {
		return slices.ContainsFunc(stronger, func(other *state.ClaimRule) bool { return clients.CoversClaim(other, rule) })
	})
}

func (t *Token) appendMatching(rules []*state.ClaimRule, target string, lists ...[]*state.ClaimRule) []*state.ClaimRule {
	for _, list := range lists {
		for i, rule := range list {
			if t.matches(rule, target) {
				rules = append(slices.Grow(rules, len(list)-i), rule)
			}
		}
	}
	return rules
}

var principals = map[string]verify.Principal{
	clients.ForUsers: verify.PrincipalUser, clients.ForClients: verify.PrincipalClient, clients.ForWorkloads: verify.PrincipalWorkload,
}

func (t *Token) matches(rule *state.ClaimRule, target string) bool {
	switch {
	case !clients.HasTarget(rule, target):
	case target == clients.InIntrospection && clients.HasTarget(rule, clients.InAccessToken): // the token's value counts
	case rule.GetSubjects() != "" && principals[rule.GetSubjects()] != t.Principal:
	case rule.GetScope() != "" && !t.hasScope(rule.GetScope()):
	case rule.GetClaim() == "azp" && target == clients.InAccessToken && t.Client.GetAccessTokenProfile() == clients.ProfileWSO2: // it has one
	default:
		return !clients.SetsReservedClaim(rule) // a name can become reserved after the rule was stored
	}
	return false
}

func (t *Token) hasScope(name string) bool {
	for item := range strings.SplitSeq(t.Scope, " ") {
		if item == name {
			return true
		}
	}
	return false
}

func (t *Token) isWithheld(rule *state.ClaimRule) bool {
	return t.needsConsent(rule) && !slices.Contains(t.Consented, clients.ClaimNameOf(rule))
}

func (t *Token) apply(root *node, rules []*state.ClaimRule) {
	root.children = slices.Grow(root.children, len(rules))
	hasUnverifiedEmail := false
	for _, rule := range rules {
		value := t.valueOf(rule)
		if value == "" || t.isWithheld(rule) {
			continue
		}
		place := root.child(rule.GetClaim())
		for _, name := range rule.GetPath() {
			place = place.child(name)
		}
		place.merge(value)
		hasUnverifiedEmail = hasUnverifiedEmail || rule.GetSource() == clients.SourceAnyEmail && !t.User.GetEmailVerified()
	}
	if hasUnverifiedEmail {
		root.child("email_verified").merge("false")
	}
}

// addReleased adds the user's claims that no rule writes. A rule without a value counts too, so that its filter holds.
func (t *Token) addReleased(root *node, released []identity.Claim, target string) {
	rules := slices.DeleteFunc(t.rulesFor(target), t.isWithheld)
	for _, claim := range released {
		writesClaim := func(rule *state.ClaimRule) bool { return rule.GetClaim() == claim.Name }
		if !slices.ContainsFunc(rules, writesClaim) && root.find(claim.Name) == nil {
			root.child(claim.Name).value = string(claim.JSON)
		}
	}
	t.limitProofs(root, rules)
}

// limitProofs keeps a proof from vouching for any address or number but the user's verified one, if a rule has
// brought the two together. Call it when root is complete.
func (t *Token) limitProofs(root *node, rules []*state.ClaimRule) {
	for _, field := range [...]struct {
		claim, proof, value string
		isVerified          bool
	}{
		{"email", "email_verified", t.User.GetEmail(), t.User.GetEmailVerified()},
		{"phone_number", "phone_number_verified", t.User.GetPhoneNumber(), t.User.GetPhoneNumberVerified()},
	} {
		claim, proof := root.find(field.claim), root.find(field.proof)
		if claim == nil || proof == nil {
			continue
		}

		writesEither := func(rule *state.ClaimRule) bool {
			return (rule.GetClaim() == claim.name || rule.GetClaim() == proof.name) && t.valueOf(rule) != ""
		}
		isChosen := func(rule *state.ClaimRule) bool {
			return rule.GetClaim() == proof.name && rule.GetSource() != proof.name
		}
		unproven := claim.value != quote(field.value) || !field.isVerified && unquote(proof.value) == "true"
		if unproven && slices.ContainsFunc(rules, writesEither) && !slices.ContainsFunc(rules, isChosen) {
			proof.merge("false")
		}
	}
}

func checkSize(claims []tokens.Claim) error {
	size := 0
	for _, claim := range claims {
		size += len(`,"":`) + len(claim.Name) + len(claim.JSON)
	}
	if size > clients.MaxClaimBytes {
		largest := slices.MaxFunc(claims, func(a, b tokens.Claim) int { return len(a.JSON) - len(b.JSON) })
		return oauth.InvalidRequest.Withf("the token's custom claims have %d bytes, of at most %d, and the largest is %s; "+
			"ask the tenant's administrator to filter it with only in its claim rule, or to set that rule's targets to userinfo",
			size, clients.MaxClaimBytes, largest.Name)
	}
	for _, claim := range claims {
		// Each value was checked alone, but merging large objects can give one with too many members.
		if len(claim.JSON) > clients.MaxClaimBytes/2 && !verify.IsReadableValue(string(claim.JSON), 1) {
			return oauth.InvalidRequest.Withf("the claim %s has too many members; ask the tenant's administrator to shorten it", claim.Name)
		}
	}
	return nil
}
