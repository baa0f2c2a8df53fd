package check

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
)

// Verdict says whether a gateway would take a token, leaving aside subscriptions.
type Verdict struct {
	Accepted bool           `json:"accepted"`
	Reason   core.Reason    `json:"reason,omitempty"`
	Detail   string         `json:"detail"`
	Claims   *verify.Claims `json:"-"` // as the gateway reads them; nil unless the token itself is valid
}

// Judge decides about a token of m as a gateway of the tenant would, if m were saved as it is. Without a call, the token
// must suit a gateway without an audience, or one of the tenant's APIs. The error means that this node could not tell.
type Judge func(ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string, call *TrialCall) (Verdict, error)

func isJWT(token string) bool {
	_, err := verify.Parse(token)
	return err == nil
}

func toJSON(value any) string {
	text, _ := json.Marshal(value) // only values from JSON come here
	return string(text)
}

func (l *life) introspect(ctx context.Context, token string) (keymanagers.Introspection, error) {
	if !keymanagers.CanIntrospect(l.connector) {
		return keymanagers.Introspection{}, keymanagers.ErrNoIntrospection
	}
	return l.connector.(keymanagers.Introspector).IntrospectToken(ctx, token)
}

// judge returns the verdict on the token itself, at an API that asks for nothing and takes any audience.
func (l *life) judge(ctx context.Context, m *state.KeyManager, token string) Verdict {
	return l.judgeWith(ctx, m, token, TrialCall{Audience: []string{match.AnyAudience}})
}

func (l *life) judgeCall(ctx context.Context, token string, call TrialCall) Verdict {
	return l.judgeWith(ctx, l.draft, token, call)
}

func (l *life) judgeWith(ctx context.Context, m *state.KeyManager, token string, call TrialCall) Verdict {
	verdict, err := l.in.Judge(ctx, l.v, l.in.Tenant, m, token, &call)
	if err != nil {
		return Verdict{Reason: core.Internal, Detail: err.Error()}
	}
	return verdict
}

// scopesOf returns the scopes that a gateway reads in a token, and those that the token response names.
func (l *life) scopesOf(ctx context.Context, token keymanagers.Token) (scopes []string, isKnown bool) {
	scopes = strings.Fields(token.Scope)
	if claims := l.judge(ctx, l.draft, token.AccessToken.Reveal()).Claims; claims != nil {
		scopes = keymanagers.Union(scopes, strings.Fields(claims.Scope))
	}
	return scopes, len(scopes) > 0
}

// sendToken sends the machine's token, or else the user's, the gateway's way, and looks for the settings that it needs. It returns
// false if this server's tokens are not meant for gateways.
func (l *life) sendToken(ctx context.Context) bool {
	s := l.machine
	if s.token == "" {
		s = l.user.sample
	}
	token, isExchanged := s.token, l.draft.GetTokenType() == keymanagers.TokensExchanged
	if token == "" {
		l.skip(bringClient, "there is no token", keymanagers.StepIntrospection, stepClaims, stepGateway)
		if !isExchanged {
			f := l.out.last()
			f.OK = false
			f.Detail = "no API could be called, because the check has no token"
			f.Fix = bringClient + ", or " + bringUser
			if l.draft.GetEndpoints().GetToken() == "" {
				f.Fix = "the server has no token endpoint, so give the check one of its tokens"
				f.Command = l.checkAgain(tokenFlag)
			}
		}
		return !isExchanged
	}

	const refused = "a gateway refuses the token with %s: %s"
	saved := l.draft
	connection := l.askAbout(ctx, token).Settings
	asked := len(*l.out) - 1
	if isExchanged {
		if !isJWT(token) {
			l.fail(stepGateway, "let the server issue JWTs, or set token_type to direct", "the token is opaque, and only a JWT can be exchanged")
			l.skip(mendGateway, "no gateway reads the token", stepClaims)
			return false
		}
		l.skip("exchange one of its tokens", "its tokens are only exchanged, so no gateway takes them", stepGateway, stepClaims)
		return false
	}

	first := l.judge(ctx, l.draft, token)
	verdict, patch := l.findWay(ctx, s, first)
	claims := Finding{
		Step: stepClaims, OK: true, Works: WorksUntested, Detail: "not tested: no gateway reads the token", Fix: mendGateway,
	}
	if verdict.Claims != nil {
		verdict, claims = l.findClaims(ctx, s, verdict)
	}

	maps.Copy(patch, claims.Settings)
	if saved != l.draft {
		first = l.judge(ctx, saved, token)
	}
	if verdict.Claims != nil && !first.Accepted {
		maps.Copy(patch, connection)
	}

	l.doubtOwnToken(ctx, s, asked)
	switch {
	case l.isUnproven && verdict.Accepted && len(patch) == 0:
		l.skip(bringClient, onlyOwnToken, stepGateway)
	case first.Accepted, verdict.Accepted && len(patch) == 0:
		l.add(stepGateway, WorksYes, "", "a gateway takes the token: %s", verdict.Detail)
	case verdict.Accepted:
		l.propose(stepGateway, patch, refused, first.Reason, first.Detail)
	default:
		l.fail(stepGateway, adviceFor(token, first), refused, first.Reason, first.Detail)
		l.adviseOnToken(s, first)
	}
	*l.out = append(*l.out, claims)

	if !l.user.isFresh && l.user.token != "" {
		if c := l.judge(ctx, l.draft, l.user.token).Claims; c != nil && c.ForClient { // some clients get a token only by hand
			l.machine = l.user.sample
			l.user = userTokens{}
		}
	}
	return true
}

const (
	setIntrospection = "set endpoints.introspect if the server has one that it does not publish, or let the server issue JWTs"
	introspectAll    = "let Keyraft's client introspect the tokens of all clients there, or let the server issue JWTs"
	onlyOwnToken     = "the server was only asked about a token of Keyraft's own client, and may hide those of others"
)

// askerID returns the ID of the client with which Keyraft introspects, or "".
func (l *life) askerID() string {
	if own, ok := l.connector.(keymanagers.OwnTokenIssuer); ok {
		return own.OwnClientID()
	}
	return ""
}

// doubtOwnToken calls the introspection of s untested if that is a token of the client that asks, unless the server also shows a
// user's token of another client. asked is the index of that finding.
func (l *life) doubtOwnToken(ctx context.Context, s sample, asked int) {
	f, own := &(*l.out)[asked], l.askerID()
	if own == "" || s.clientID != own || f.Works != WorksYes {
		return
	}
	if l.user.token != "" {
		found, _ := l.introspect(ctx, l.user.token) // the step user_token reports on this
		if found.Active && cmp.Or(l.user.clientID, fmt.Sprint(found.Claims["client_id"])) != own {
			return
		}
	}

	l.isUnproven = !isJWT(s.token) || l.draft.GetIntrospect()
	f.OK = !l.isUnproven
	f.Works = WorksUntested
	f.Detail = "not tested: " + onlyOwnToken
	f.Fix = bringClient
	f.Command = l.checkAgain(clientFlags)
}

// adviseOnToken adds to the last finding what to do about a token that no setting makes valid.
func (l *life) adviseOnToken(s sample, refusal Verdict) {
	f := l.out.last()
	switch {
	case l.rivalAdvice.Fix != "":
		f.Fix = l.rivalAdvice.Fix
		f.Command = l.rivalAdvice.Command
	case !isJWT(s.token) && !keymanagers.CanIntrospect(l.connector):
		if keymanagers.Implements[keymanagers.Introspector](l.connector) {
			f.Fix = "the token is opaque: " + setIntrospection
			f.Command = l.setEndpointCommand("introspect", nil)
		}
		l.offerTrustedIssuer(l.user.idToken)
	case refusal.Reason == core.WrongType, strings.Contains(refusal.Detail, verify.ErrNoClientClaim.Error()):
		f.Fix = "let the server write client_id and scope into its access tokens"
		if s.clientID == "" {
			f.Fix += "; if another claim names the client, give the check that client's ID"
			f.Command = l.checkAgain(tokenFlag + " " + userClientFlag)
		}
		l.offerTrustedIssuer(s.token)
	}
}

// offerTrustedIssuer gives the command with which clients can exchange JWTs like this one for Keyraft's tokens.
func (l *life) offerTrustedIssuer(token string) {
	jwt, err := verify.Parse(token)
	if err != nil || jwt.Claims.Issuer == "" || slices.ContainsFunc(*l.out, func(f Finding) bool { return f.Step == stepTrustedIssuer }) {
		return
	}

	words := []string{"trusted-issuer", "create", toPrintable(jwt.Claims.Issuer), "--token-exchange"}
	if keys := keymanagers.KeysURL(l.draft); keys != "" {
		words = append(words, "--jwks-uri", keys)
	}
	if len(jwt.Claims.Audience) > 0 {
		words = append(words, "--audience", toPrintable(jwt.Claims.Audience[0]))
	}
	if seconds := jwt.Claims.Expires - jwt.Claims.IssuedAt; jwt.Claims.IssuedAt != 0 && seconds > 0 {
		words = append(words, "--max-lifetime", fmt.Sprint(min(seconds, state.MaxAssertionLifetime), "s"))
	}

	fix := "add it as a trusted issuer instead; clients then exchange its JWTs for Keyraft's tokens"
	all := membersOf(&jwt.Claims)
	names := slices.DeleteFunc([]string{"preferred_username", "email"}, func(claim string) bool { return all[claim] == nil })
	if len(names) > 0 || l.user.isFresh && token != l.machine.token {
		claim := append(names, "sub")[0]
		words = append(words, "--map-to-user", "--subject-claim", claim)
		fix += ". Each user needs an account here that is named after her " + claim + ", and the client her consent or skip_consent"
	}
	l.out.addNote(stepTrustedIssuer, fix, "the server signs JWTs that say who somebody is, but not which client may do what")
	l.out.last().Command = l.command("", words...)
}

// findIntrospection looks for the endpoint that Ory Hydra has on its admin port. The connection's secrets stay with the addresses
// that they were saved for, so a connector that has any cannot be built for this one.
func (l *life) findIntrospection(ctx context.Context, token string) patch {
	at, err := url.Parse(l.draft.GetEndpoints().GetToken())
	if err != nil || l.in.IsGuest || !strings.HasPrefix(token, "ory_at_") {
		return nil
	}
	m := proto.CloneOf(l.draft)
	m.Generation = keymanagers.DraftGeneration
	m.Endpoints.Introspect = at.Scheme + "://" + net.JoinHostPort(at.Hostname(), "4445") + "/admin/oauth2/introspect"
	connector, err := l.r.ConnectorFor(l.v, m)
	if err != nil || !keymanagers.CanIntrospect(connector) || l.r.CheckEndpoints(l.v, nil, m) != nil {
		return nil
	}
	if found, _ := connector.(keymanagers.Introspector).IntrospectToken(ctx, token); !found.Active {
		return nil
	}
	l.draft = m
	l.connector = connector
	return patch{"endpoints": patch{"introspect": m.Endpoints.Introspect}}
}

func adviceFor(token string, refusal Verdict) string {
	if refusal.Reason == core.Malformed && !isJWT(token) {
		return "the token is opaque: mend the step introspection, or let the server issue JWTs"
	}
	if refusal.Reason == core.Inactive || refusal.Reason == core.Unreachable {
		return "mend the step introspection, or let the server issue JWTs that gateways can validate themselves"
	}
	return "compare the token with issuer, certificates and token_handling; the explanation of the token tells more"
}

// askAbout introspects a valid token with the connection's credentials.
func (l *life) askAbout(ctx context.Context, token string) Finding {
	const step = keymanagers.StepIntrospection
	report, fix := l.fail, "let the server issue JWTs, which gateways validate themselves"
	if isJWT(token) && !l.draft.GetIntrospect() {
		fix = "nothing, as long as gateways validate its JWTs themselves"
		report = func(step, fix, format string, args ...any) *Finding {
			return l.add(step, WorksNo, fix, format, args...)
		}
	}

	if !keymanagers.CanIntrospect(l.connector) {
		f := report(step, fix, "no way to ask this server about a token is known")
		if f.Settings = l.findIntrospection(ctx, token); f.Settings != nil {
			f.Fix = adviceToSave(f.Settings)
		} else if !f.OK && keymanagers.Implements[keymanagers.Introspector](l.connector) {
			f.Fix = setIntrospection
			f.Command = l.setEndpointCommand("introspect", nil)
		}
		return *f
	}

	found, err := l.introspect(ctx, token)
	if found.Active {
		// The step gateway looks for the claim that names the client.
		if _, _, err := l.r.IntrospectToken(ctx, l.v, l.draft, token); keymanagers.IsRefusal(err) && !errors.Is(err, verify.ErrNoClientClaim) {
			const format = "the server calls the token active, but %s do not show it to be an access token: %v"
			return *report(step, "let the server's answer include the client_id and the scope of an API", format, listNames(found.Claims), err)
		}
		return *l.add(step, WorksYes, "", "the server calls the token active, and tells %s", listNames(found.Claims))
	}

	detail := "the server calls a valid token inactive; it may show a client only its own tokens"
	if err != nil {
		detail = err.Error()
	}
	patch := l.tryRemedies(step, func() bool {
		found, _ := l.introspect(ctx, token)
		return found.Active
	})
	if patch != nil {
		f := report(step, adviceToSave(patch), "%s", detail)
		f.Settings = patch
		return *f
	}

	if isJWT(token) && !l.draft.GetIntrospect() {
		return *report(step, fix, "%s", detail)
	}
	return *report(step, introspectAll, "%s", detail)
}

// listNames names the claims that are not empty.
func listNames(claims map[string]any) string {
	empty := func(name string) bool {
		return slices.Contains([]string{`""`, "[]", "{}", "null"}, toJSON(claims[name]))
	}
	return toPrintable(strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(claims)), empty), ", "))
}

// findWay changes the draft, one refusal after the other, until a gateway finds the token valid. If it finds no way,
// the draft stays as it was.
func (l *life) findWay(ctx context.Context, s sample, first Verdict) (Verdict, map[string]any) {
	const maxChanges = 5
	m, verdict, patch := proto.CloneOf(l.draft), first, map[string]any{}
	for range maxChanges {
		if verdict.Claims != nil || !l.answerRefusal(ctx, m, s, verdict, patch) {
			break
		}
		if l.r.CheckIssuers(l.v, nil, m) != nil || l.r.CheckKeys(l.v, nil, m) != nil || l.r.CheckHandling(l.v, nil, m) != nil {
			break
		}
		verdict = l.judge(ctx, m, s.token)
	}

	if verdict.Claims == nil || len(patch) == 0 {
		return first, map[string]any{}
	}
	l.draft = m
	return verdict, patch
}

// answerRefusal makes the change to m and to patch that suits a gateway's reason. It returns false if it knows none.
func (l *life) answerRefusal(ctx context.Context, m *state.KeyManager, s sample, refusal Verdict, patch map[string]any) bool {
	token, reason := s.token, refusal.Reason
	jwt, err := verify.Parse(token)
	_, switched := patch["self_validate_jwt"]

	switch {
	case strings.Contains(refusal.Detail, verify.ErrNoClientClaim.Error()) && l.proposeClientClaim(ctx, m, s, patch):
	case reason == core.WrongType && err == nil && proposeScopeClaim(m, jwt, s, patch):
	case reason == core.BadSignature && patch["signing_alg"] == nil && l.mayNameAlg(m, refusal):
		m.SigningAlg = jwt.Header.Alg
		patch["signing_alg"] = jwt.Header.Alg
	case reason == core.LifetimeExceeded:
		claims, _, _ := l.r.IntrospectToken(ctx, l.v, m, token)
		if err == nil {
			claims = &jwt.Claims
		}
		if claims == nil {
			return false
		}

		if fixed := m.GetFixedTokenLifetime(); fixed != 0 && s.isFresh && l.lifetimeOf(s, claims) > fixed {
			m.FixedTokenLifetime = l.lifetimeOf(s, claims)
			patch["fixed_token_lifetime"] = m.FixedTokenLifetime
			return l.r.CheckReading(m) == nil
		}

		const day, century = 86400, 36500 * 86400
		days := (claims.Expires-cmp.Or(claims.IssuedAt, l.in.Now.Unix()))/day + 1
		m.MaxTokenLifetime = max(day, min(days*day, century))
		patch["max_token_lifetime"] = m.MaxTokenLifetime
	case err != nil:
		unclaimed := reason == core.Malformed || reason == core.UnknownIssuer
		if !unclaimed || !keymanagers.CanIntrospect(l.connector) || patch["token_handling"] != nil {
			return false
		}
		return l.proposeRule(m, patch, token, l.secondToken(ctx, s))
	case reason == core.UnknownIssuer && jwt.Claims.Issuer != "":
		m.FurtherIssuers = append(m.FurtherIssuers, jwt.Claims.Issuer)
		patch["further_issuers"] = m.FurtherIssuers
	case reason == core.UnknownIssuer:
		m.JwtsWithoutIss = true
		patch["jwts_without_iss"] = true
		if found, _ := l.introspect(ctx, token); found.Active { // a JWT that does not even name its issuer is no more than a handle
			m.Introspect = true
			patch["self_validate_jwt"] = false
		}
	case !switched && (m.GetIntrospect() || keymanagers.CanIntrospect(l.connector)):
		mayTellMore := slices.Contains([]core.Reason{core.UnknownKey, core.BadSignature, core.Malformed, core.WrongType}, reason)
		if !m.GetIntrospect() && !mayTellMore {
			return false
		}
		patch["self_validate_jwt"] = m.GetIntrospect()
		m.Introspect = !m.GetIntrospect()
	default:
		return false
	}
	return true
}

// mayNameAlg reports whether signing_alg may cure a bad signature: gateways blame the algorithm, and one of m's keys names none.
func (l *life) mayNameAlg(m *state.KeyManager, refusal Verdict) bool {
	if !strings.Contains(refusal.Detail, "signing_alg") {
		return false
	}

	keys := l.v.KeyManagerKeys(m.GetTenant(), m.GetName())
	set, _ := verify.ParseJWKS(keys.GetJwks()) // they may not have been fetched yet
	unnamed := func(k verify.Key) bool { return k.WithAlg(verify.RS256).Alg != k.WithAlg(verify.RS512).Alg }
	return len(set) == 0 || slices.ContainsFunc(set, unnamed)
}

// proposeScopeClaim looks for the claim with a JWT's scopes, without which it looks like an ID token.
func proposeScopeClaim(m *state.KeyManager, jwt *verify.Token, s sample, change patch) bool {
	names := without(claimsWith(membersOf(&jwt.Claims), "", without(s.scopes, userScopes...)), "aud")
	if len(names) == 0 || !keymanagers.IsClaimName(names[0]) || change["scope_claims"] != nil {
		return false
	}
	m.ScopeClaims, change["scope_claims"] = names[:1], names[:1]
	return true
}

// proposeClientClaim looks for the claim that names the token's client, in the JWT or the introspection response that gateways read.
func (l *life) proposeClientClaim(ctx context.Context, m *state.KeyManager, s sample, patch map[string]any) bool {
	var all map[string]any
	token := s.token
	if jwt, err := verify.Parse(token); err == nil && !m.GetIntrospect() {
		_ = json.Unmarshal([]byte(jwt.Claims.Raw), &all) // it has been parsed before
	} else if found, err := l.introspect(ctx, token); err == nil {
		all = found.Claims
	}

	names := without(claimsWith(all, "", []string{s.clientID}), "sub", "username")
	if len(names) == 0 || !keymanagers.IsClaimName(names[0]) || patch["client_claims"] != nil {
		return false
	}
	m.ClientClaims = names[:1]
	patch["client_claims"] = names[:1]
	return true
}

// findClaims reports which claims of a valid token name its client and scopes, and proposes them if gateways read
// others. It returns the verdict under the proposed settings.
func (l *life) findClaims(ctx context.Context, s sample, verdict Verdict) (Verdict, Finding) {
	all, token, clientID, scopes := membersOf(verdict.Claims), s.token, s.clientID, without(s.scopes, userScopes...)
	clientClaims, scopeClaims := claimsWith(all, "", []string{clientID}), claimsWith(all, "", scopes)
	hasClient := func(c *verify.Claims) bool { return clientID == "" || c.ClientID == clientID }
	hasScopes := func(c *verify.Claims) bool { return containsAll(strings.Fields(c.Scope), scopes) }

	patch := map[string]any{}
	adopt := func(field string, names []string, isRead func(*verify.Claims) bool, set func(*state.KeyManager, string)) {
		for _, name := range names {
			if isRead(verdict.Claims) || !keymanagers.IsClaimName(name) {
				continue
			}
			m := proto.CloneOf(l.draft)
			set(m, name)
			if next := l.judge(ctx, m, token); next.Claims != nil && isRead(next.Claims) {
				l.draft = m
				verdict = next
				patch[field] = []string{name}
			}
		}
	}

	// In a user's token, sub names the user, who must not pass for a client. An audience grants nothing.
	adopt("client_claims", without(clientClaims, "sub", "username"), hasClient, func(m *state.KeyManager, name string) {
		m.ClientClaims = []string{name}
	})
	adopt("scope_claims", without(scopeClaims, "aud"), hasScopes, func(m *state.KeyManager, name string) { m.ScopeClaims = []string{name} })

	// MITREid Connect tells them only at its introspection.
	if !hasScopes(verdict.Claims) && !l.draft.GetIntrospect() && keymanagers.CanIntrospect(l.connector) {
		l.tryChange(ctx, map[string]any{"self_validate_jwt": false}, func() bool {
			next := l.judge(ctx, l.draft, token)
			if next.Claims == nil || !hasScopes(next.Claims) {
				return false
			}
			verdict = next
			return true
		})
		maps.Copy(patch, l.takeProposal())
	}

	c := verdict.Claims
	f := Finding{Step: stepClaims, OK: true, Works: WorksYes, Detail: "the token has " + listNames(all)}
	for _, part := range []struct {
		what  string
		names []string
	}{{"client is", clientClaims}, {"scopes are", scopeClaims}} {
		if len(part.names) > 0 {
			f.Detail += fmt.Sprintf("; its %s in %s", part.what, toPrintable(strings.Join(part.names, ", ")))
		}
	}

	switch {
	case len(patch) > 0:
		f.OK = false
		f.Works = WorksNo
		f.Settings = patch
		f.Fix = "gateways miss its client or its scopes; " + adviceToSave(patch)
	case !hasClient(c):
		f.Works = WorksNo
		f.Fix = "no claim tells gateways the client; let the server add client_id, or subscriptions cannot work"
	case !hasScopes(c):
		f.OK = false
		f.Works = WorksNo
		f.Fix = "gateways do not learn the scopes that were asked for; let the server add scope to its tokens, or tell them to Keyraft's client"
	case c.Scope == "":
		f.Fix = "the token has no scope; give the check one, to see where the server puts it"
	}
	return verdict, f
}

func without(names []string, unwanted ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(unwanted, name) })
}

func containsAll(have, want []string) bool { return len(without(want, have...)) == 0 }

// claimsWith returns the names of the claims that hold all of these values, as words or as a list. A nested claim's
// name has dots. aud comes last, because it is meant for something else.
func claimsWith(claims map[string]any, prefix string, values []string) (names []string) {
	if len(values) == 0 || values[0] == "" {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		var words []string
		switch value := claims[name].(type) {
		case string:
			words = append(strings.Fields(value), value)
		case []any:
			for _, item := range value {
				words = append(words, fmt.Sprint(item))
			}
		case map[string]any:
			names = append(names, claimsWith(value, prefix+name+".", values)...)
		}
		if containsAll(words, values) {
			names = append(names, prefix+name)
		}
	}
	if slices.Contains(names, "aud") {
		names = append(without(names, "aud"), "aud")
	}
	return names
}
