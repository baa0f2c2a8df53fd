package check

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/keymanagers"
)

// TrialCall is a call to a made-up API that needs no subscription.
type TrialCall struct {
	Audience  []string // of the API; match.AnyAudience alone takes every token
	Scopes    []string // the token needs all of them
	UsersOnly bool
}

// String describes the API, to follow "an API".
func (c TrialCall) String() string {
	var parts []string
	if len(c.Audience) > 0 {
		parts = append(parts, "the audience "+strings.Join(c.Audience, " or "))
	}
	if len(c.Scopes) > 0 {
		parts = append(parts, "the scope "+strings.Join(c.Scopes, " "))
	}
	if c.UsersOnly {
		parts = append(parts, "users_only")
	}
	if len(parts) == 0 {
		return "without audience and scope"
	}
	return "with " + toPrintable(strings.Join(parts, ", "))
}

// sample is an access token that the check follows.
type sample struct {
	token    string
	clientID string        // "" if it is not known
	scopes   []string      // that the server has given it, as far as they are known
	lifetime time.Duration // the response's expires_in, or 0
	isFresh  bool          // the check has just got it
}

func newSample(token keymanagers.Token, clientID string, asked []string) sample {
	if token.Scope != "" { // RFC 6749 §5.1
		asked = strings.Fields(token.Scope)
	}
	return sample{token: token.AccessToken.Reveal(), clientID: clientID, scopes: asked, lifetime: token.ExpiresIn, isFresh: true}
}

// findAPIs chooses the audience that the check asks for. It leaves out an API that awaits confirmation, because its developer could
// have chosen an audience that means something else at the server.
func (l *life) findAPIs() error {
	const batch, most = 500, 20
	l.audience = l.in.Audience
	for after, n := "", 0; n < most; n++ {
		page, err := l.v.ListAPIs(l.in.Tenant, after, batch)
		for _, api := range page {
			after = api.GetName()
			open := !api.GetDisabled() && api.Accepts(l.draft.GetId()) && !api.IsMCP()
			meant := len(l.in.Audience) == 0 || oauth.ShareAudience(api.GetAudience(), l.in.Audience)
			if open && meant && !api.AwaitsConfirmationFor(l.draft) {
				l.apis = append(l.apis, api)
			}
		}
		if err != nil {
			return err
		}
		if len(page) < batch {
			break
		}
	}

	rank := func(api *state.API) (n int) { // first those with an audience, and of these the ones that name this key manager
		if len(api.GetAudience()) == 0 {
			n = 2
		}
		if api.GetEveryKeyManager() {
			n++
		}
		return n
	}
	slices.SortStableFunc(l.apis, func(a, b *state.API) int { return rank(a) - rank(b) })

	if len(l.apis) > 0 && len(l.in.Audience) == 0 {
		l.audience = l.apis[0].GetAudience()
	}
	return nil
}

// resource returns the audience that can be asked for as a resource (RFC 8707 §2), or "".
func (l *life) resource() string {
	if i := slices.IndexFunc(l.audience, func(audience string) bool { return strings.Contains(audience, ":") }); i >= 0 {
		return l.audience[i]
	}
	return ""
}

// prepare gives a client that the check has created the audience, as a subscription would.
func (l *life) prepare(ctx context.Context, c keymanagers.Client) error {
	preparer, ok := l.connector.(keymanagers.Preparer)
	unconfirmed := l.in.IsGuest && len(l.in.Audience) > 0
	if !ok || unconfirmed || len(l.audience) == 0 {
		return nil
	}
	return preparer.PrepareClient(ctx, c, nil, l.audience[:1])
}

// createScopes gives the server the scopes that the request names, as a subscription would.
func (l *life) createScopes(ctx context.Context) error {
	if l.in.CreateScopes == nil || l.in.IsGuest {
		return nil
	}
	return l.in.CreateScopes(ctx, l.connector)
}

// planCall returns the call that a valid token should be able to make.
func (l *life) planCall(ctx context.Context, s sample, claims *verify.Claims) TrialCall {
	call := TrialCall{Audience: l.audience, Scopes: without(l.in.Scopes, userScopes...)}
	for _, scopes := range [][]string{s.scopes, strings.Fields(claims.Scope)} {
		if len(call.Scopes) == 0 {
			call.Scopes = without(scopes, userScopes...)
		}
	}

	for _, api := range l.apis {
		if oauth.ShareAudience(api.GetAudience(), claims.Audience) {
			call.Audience = api.GetAudience()
			return call
		}
	}

	if len(l.apis) == 0 && len(l.audience) == 0 && l.judgeCall(ctx, s.token, TrialCall{}).Reason == core.WrongAudience {
		call.Audience = recipientsOf(claims)
	}
	return call
}

// recipientsOf returns the audiences of a token that can stand for an API.
func recipientsOf(c *verify.Claims) []string {
	return slices.DeleteFunc(slices.Clone(c.Audience), func(audience string) bool {
		return !match.NamesRecipient([]string{audience}, c.ClientID)
	})
}

// callAsMachine calls an API with the machine's token, which an operation for users must refuse.
func (l *life) callAsMachine(ctx context.Context) {
	if l.machine.token == "" {
		l.skip(bringClient, "there is no token of a machine", stepAPI)
		return
	}
	if l.isUnproven {
		l.skip(bringClient, onlyOwnToken, stepAPI)
		return
	}

	valid := l.judge(ctx, l.draft, l.machine.token)
	if !valid.Accepted {
		l.skip(mendGateway, "no gateway takes the token", stepAPI)
		return
	}

	call := l.planCall(ctx, l.machine, valid.Claims)
	first := l.judgeCall(ctx, l.machine.token, call)
	if first.Reason == core.WrongAudience && !l.askForAudience(ctx, call) {
		l.tryDefaultAudience(ctx, l.machine, call)
	}
	if !l.judgeCall(ctx, l.machine.token, call).Accepted {
		l.reportCall(ctx, stepAPI, l.machine, call, first)
		return
	}

	l.passed = &call
	refused := func() bool { return !l.passesAsUser(ctx, l.machine) }
	if refused() {
		l.reportCall(ctx, stepAPI, l.machine, call, first)
		return
	}

	const detail = "an operation with users_only takes the machine's token"
	if l.tryChange(ctx, patch{"user_marks": l.vendor.DefaultReading().UserMarks}, refused) {
		l.propose(stepAPI, l.takeProposal(), detail)
		return
	}

	l.proposePart(stepAPI, l.takeProposal())
	l.fail(stepAPI, "name a claim that only the tokens of machines have in client_marks", detail).Command =
		l.updateCommand(nil, `--set client_marks="$MARK"`)
}

func (l *life) passesAsUser(ctx context.Context, s sample) bool {
	return l.judgeCall(ctx, s.token, TrialCall{Audience: []string{match.AnyAudience}, UsersOnly: true}).Accepted
}

// askForAudience tries the vendor's ways to get the machine a token with the API's audience, and keeps the first that works. Such a
// setting counts for every key, so the check does not choose the audience by itself.
func (l *life) askForAudience(ctx context.Context, call TrialCall) bool {
	mayAskAgain := l.machine.isFresh && !l.in.IsGuest
	if l.vendor.AudienceRemedies == nil || len(l.in.Audience) == 0 || !mayAskAgain {
		return false
	}

	change := l.trySettings(l.vendor.AudienceRemedies(keymanagers.ConnectionOf(l.draft), l.in.Audience[0]), func() bool {
		if l.isOurs && keymanagers.SettingOf(l.draft, keymanagers.RegistrationMembersField) != nil {
			answer, _ := l.connector.Update(ctx, l.client) // the next token shows whether it has helped
			l.take(ctx, answer)
		}
		token, err := l.issue(ctx, l.asked)
		if err != nil {
			return false
		}

		works := l.judgeCall(ctx, token.AccessToken.Reveal(), TrialCall{Audience: call.Audience}).Accepted
		if works {
			l.machine = newSample(token, l.machine.clientID, l.asked)
			token, l.token = l.token, token
		}
		l.discard(ctx, token)
		return works
	})

	l.keep(change)
	return change != nil
}

// tryDefaultAudience gives the API's audience to tokens without one. That moves all of them to one API, so the check does not choose
// the audience by itself.
func (l *life) tryDefaultAudience(ctx context.Context, s sample, call TrialCall) {
	if len(l.in.Audience) == 0 {
		return
	}
	l.tryChange(ctx, patch{"default_audience": keymanagers.Union(l.draft.GetDefaultAudience(), l.in.Audience[:1])}, func() bool {
		return l.judgeCall(ctx, s.token, TrialCall{Audience: call.Audience}).Accepted
	})
}

// reportCall adds the finding about a call. first is the verdict before this step's proposals.
func (l *life) reportCall(ctx context.Context, step string, s sample, call TrialCall, first Verdict) {
	const refused = "an API %s refuses the token with %s: %s"
	verdict, change := l.judgeCall(ctx, s.token, call), l.takeProposal()
	var f *Finding
	switch {
	case verdict.Accepted && change != nil:
		l.propose(step, change, refused, call, first.Reason, first.Detail)
	case verdict.Accepted && len(call.Audience) == 0:
		f = l.add(step, WorksUntested, "name the audience of your API", "not tested with an audience: the token passes at an API %s", call)
		f.Command = l.checkAgain(audienceFlag)
	case verdict.Accepted && len(call.Scopes) == 0:
		f = l.add(step, WorksUntested, "name a scope that the server has", "not tested with a scope: the token passes at an API %s", call)
		f.Command = l.checkAgain(scopeFlag)
	case verdict.Accepted && call.UsersOnly:
		l.add(step, WorksYes, "", "her token passes at an API %s", call)
	case verdict.Accepted:
		l.add(step, WorksYes, "", "the token passes at an API %s, but not at an operation with users_only", call)
	default:
		l.proposePart(step, change)
		f = l.fail(step, "", refused, call, verdict.Reason, verdict.Detail)
		f.Fix, f.Command = l.adviseOnCall(verdict)
	}
}

// proposePart reports a change that a step needs, although it fails even so. It gets a finding of its own, since a finding with
// settings counts as mended once they are saved.
func (l *life) proposePart(step string, change patch) {
	if change != nil {
		l.propose(step+"_settings", change, "these settings mend one of the faults of the step %s", step)
	}
}

// adviseOnCall says what to do about a refusal that no setting of the key manager has cured.
func (l *life) adviseOnCall(refusal Verdict) (fix, command string) {
	switch refusal.Reason {
	case core.InsufficientScope:
		return "let the server give the client this scope and put it into its tokens, or name another one", l.checkAgain(scopeFlag)
	case core.UsersOnly:
		return "let the server write the user's sub and auth_time into her access tokens, or into its introspection response", ""
	case core.WrongAudience:
		own := recipientsOf(refusal.Claims)
		if len(l.in.Audience) == 0 && (len(own) == 0 || l.vendor.AudienceRemedies != nil) {
			return "name the audience of your API, and the check looks for a setting that gets it into the tokens", l.checkAgain(audienceFlag)
		}
		if len(own) > 0 && len(l.apis) == 0 {
			return "let the server put this audience into its tokens, or give your API the one that they have",
				l.checkAgain("--audience " + wording.ShellWord(toPrintable(own[0])))
		}
		if len(own) == 0 {
			return "let the server put the API's audience into its tokens; until then, only an API without one takes them", ""
		}

		words := []string{"api", "update", l.apis[0].GetName()}
		if others := without(own, l.askerID()); len(others) > 0 { // some servers let only an audience introspect
			own = others
		}
		for _, audience := range keymanagers.Union(l.apis[0].GetAudience(), own[:1]) {
			words = append(words, "--audience", toPrintable(audience))
		}
		return "give the API the token's audience, which its other callers then need too; if your gateways have that, give it to the check",
			l.command("", words...)
	}
	return "try again when the server answers", ""
}

// judgeLifetime looks whether gateways can tell how old the tokens are, and when they end.
func (l *life) judgeLifetime(ctx context.Context) {
	const step = stepLifetime
	var seen, endless, ageless bool
	var longest int64
	var last sample

	undated := proto.CloneOf(l.draft)
	undated.FixedTokenLifetime = 0
	for _, s := range []sample{l.machine, l.user.sample} {
		if s.token == "" {
			continue
		}
		c := l.judge(ctx, undated, s.token).Claims
		if c == nil {
			continue
		}
		seen, endless = true, endless || c.Expires == 0
		if ageless = ageless || c.IssuedAt == 0; c.IssuedAt == 0 && c.Expires != 0 && s.isFresh {
			longest, last = max(longest, l.lifetimeOf(s, c)), s
		}
	}

	accepted := func() bool { return l.judge(ctx, l.draft, last.token).Accepted }
	const noAge = "its tokens have no iat, so after you have revoked a client or a user, their new tokens are refused too"
	switch fixed := l.draft.GetFixedTokenLifetime(); {
	case !seen:
		l.skip("", "no gateway reads a token", step)
	case endless && ageless:
		l.add(step, WorksNo, "let the server write exp and iat", "gateways find no exp in its tokens. Besides, %s", noAge)
	case endless:
		l.add(step, WorksNo, "let the server's tokens expire, or let applications get new ones in time",
			"its tokens have no exp; gateways refuse them at the age of max_token_lifetime, which is %d seconds", l.draft.TokenLifetime())
	case !ageless:
		l.add(step, WorksYes, "", "its tokens have iat and exp")
	case fixed != 0:
		l.add(step, WorksYes, "", "its tokens have no iat, but their age follows from exp and the fixed_token_lifetime of %d seconds", fixed)
	case longest != 0 && l.tryChange(ctx, patch{"fixed_token_lifetime": longest}, accepted):
		l.propose(step, l.takeProposal(), noAge)
	default:
		l.fail(step, "say how many seconds its tokens live", noAge).Command = l.updateCommand(nil, `--set fixed_token_lifetime="$LIFETIME"`)
	}
}

// lifetimeOf returns for how many seconds a token was issued. Servers often count a second less, so it rounds up to ten.
func (l *life) lifetimeOf(s sample, c *verify.Claims) int64 {
	left := c.Expires - l.in.Now.Add(time.Since(l.start)).Unix()
	return (cmp.Or(int64(s.lifetime.Seconds()), max(left, 1)) + 9) / 10 * 10
}

// membersOf returns all claims of a token that a gateway has read.
func membersOf(c *verify.Claims) (all map[string]any) {
	_ = json.Unmarshal([]byte(c.Raw), &all) // it has been parsed before
	return all
}

func describeRefusal(v Verdict) string { return fmt.Sprintf("%s: %s", v.Reason, v.Detail) }
