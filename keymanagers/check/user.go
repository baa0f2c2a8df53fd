package check

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// userTokens are the tokens of one sign-in. Each may be missing.
type userTokens struct {
	sample
	idToken, refreshToken string
}

// nameClaims are the claims in which servers name a user. Ory Hydra puts them under ext.
var nameClaims = strings.Fields(`sub username preferred_username user_name user_id upn login
	ext.username ext.preferred_username ext.user_name ext.login`)

// tryUser follows a user's tokens.
func (l *life) tryUser(ctx context.Context) {
	later := []string{stepUserName, stepUserAPI, stepIDToken, stepRefreshToken}
	switch {
	case errors.Is(l.signInError, errSignInScope):
		f := l.fail(stepUserToken, "name the scopes that the client may have; with openid among them, the check adds none", "%v", l.signInError)
		f.Command = l.checkAgain(exactScopeFlags)
	case l.signInError != nil:
		l.fail(stepUserToken, "look at the client and the user at the server, and sign in again", "%v", l.signInError).Command = l.checkWithUser()
	case l.user.token == "":
		l.skip(bringUser, "there is no token of a user", append([]string{stepUserToken}, later...)...)
		return
	case l.readUserToken(ctx):
		l.findUserNames(ctx)
		l.callAsUser(ctx)
		l.sendOtherTokens(ctx)
		return
	}
	l.skip("mend the step user_token first", "no gateway takes her token", later...)
}

// readUserToken reports whether gateways take her access token, which may have another form than a machine's.
func (l *life) readUserToken(ctx context.Context) bool {
	const step = stepUserToken
	first := l.judge(ctx, l.draft, l.user.token)
	verdict, change := l.findWay(ctx, l.user.sample, first)
	switch {
	case first.Accepted:
		l.add(step, WorksYes, "", "a gateway takes her access token, which has %s", listNames(membersOf(first.Claims)))
	case verdict.Accepted:
		l.propose(step, change, "a gateway refuses her access token with %s", describeRefusal(first))
	default:
		f := l.fail(step, adviceFor(l.user.token, first), "a gateway refuses her access token with %s", describeRefusal(first))
		switch first.Reason {
		case core.Expired, core.Revoked:
			f.Fix = "sign in again"
			f.Command = l.checkWithUser()
		case core.Inactive:
			f.Fix = introspectAll
		default:
			l.adviseOnToken(l.user.sample, first)
		}
	}
	return verdict.Accepted
}

// readNames returns the names by which a revocation reaches her token under the draft.
func (l *life) readNames(ctx context.Context) (names []string) {
	if c := l.judge(ctx, l.draft, l.user.token).Claims; c != nil && l.draft.NamesUsers() {
		verify.ForEachTarget(c, func(kind, target string) bool {
			if kind == verify.KindSubject && !c.NamesClient(target) {
				names = append(names, target)
			}
			return true
		})
	}
	return keymanagers.Union(names)
}

// namesIn returns the claims that name the user, and their values. subject is the sub of her ID token, or "".
func namesIn(all map[string]any, subject string, token *verify.Claims) (claims, values []string) {
	for _, claim := range nameClaims {
		value, path := any(all), strings.Split(claim, ".")
		for _, name := range path {
			object, _ := value.(map[string]any)
			value = object[name]
		}
		if text, _ := value.(string); text != "" && !token.NamesClient(text) {
			claims, values = append(claims, claim), append(values, text)
		}
	}
	for _, claim := range without(claimsWith(all, "", []string{subject}), "aud", "act.sub", "may_act.sub") {
		if keymanagers.IsClaimName(claim) {
			claims, values = append(claims, claim), append(values, subject)
		}
	}
	return claims, values
}

// findUserNames looks whether a revocation reaches her token by each name that the server has for her.
func (l *life) findUserNames(ctx context.Context) {
	const step = stepUserName
	token := l.judge(ctx, l.draft, l.user.token).Claims
	if token == nil {
		l.skip("try again when the server answers", "no gateway reads her token now", step)
		return
	}

	var subject string
	if id, err := verify.ParseAnyAlgorithm(l.user.idToken); err == nil {
		subject = id.Claims.Subject
	}
	all := membersOf(token)
	claims, values := namesIn(all, subject, token)
	var toldClaims, toldValues []string
	if isJWT(l.user.token) && !l.draft.GetIntrospect() {
		found, _ := l.introspect(ctx, l.user.token) // the step introspection reports on this
		toldClaims, toldValues = namesIn(found.Claims, subject, token)
	}

	before, wanted := l.readNames(ctx), keymanagers.Union(values, toldValues)
	missing := without(wanted, before...)
	if len(missing) > 0 {
		change := patch{}
		if len(without(toldValues, slices.Concat(before, values)...)) > 0 {
			change["self_validate_jwt"] = false
			claims = append(claims, toldClaims...)
			values = append(values, toldValues...)
		}
		l.addUserClaims(change, claims, values, before)
		l.tryChange(ctx, change, func() bool { return containsAll(l.readNames(ctx), wanted) })
	}

	list := func(names []string) string { return toPrintable(strings.Join(names, ", ")) }
	const noName = "her token names no user, so nobody can be revoked by name"
	const lostName = "her name %s does not reach her token, but only %s does"
	const useSubject = "revoke users by that value, or let the server write her name into access tokens or its introspection response"
	name := nameInIDToken(l.user.idToken)
	lost := name != "" && !slices.ContainsFunc(before, func(known string) bool { return strings.EqualFold(known, name) })
	onlySubject := slices.Equal(before, []string{token.Subject})

	switch change := l.takeProposal(); {
	case change != nil:
		l.propose(step, change, "the server calls her %s, but a revocation of %s would miss her token", list(wanted), list(missing))
	case len(missing) > 0:
		l.fail(step, "name the claims with these values in user_claims", "a revocation of %s would miss her token", list(missing))
	case len(before) == 0 && l.draft.NamesUsers():
		l.tryChange(ctx, patch{"user_claims": []string{state.NoUserClaims}}, func() bool { return true })
		l.propose(step, l.takeProposal(), "%s, and receipts do not say so", noName)
	case len(before) == 0:
		l.add(step, WorksNo, "let the server write her sub into access tokens, or into its introspection response", noName)
	case lost && onlySubject && l.keepOnlySubject(ctx):
		l.propose(step, l.takeProposal(), lostName+", and receipts do not say so", toPrintable(name), list(before))
	case lost:
		l.add(step, WorksNo, useSubject, lostName, toPrintable(name), list(before))
	case subject != "" && !slices.Contains(before, subject):
		l.add(step, WorksYes, "do not revoke users by the sub of their ID tokens",
			"a revocation of %s reaches her token, but her ID token calls her %s", list(before), toPrintable(subject))
	case onlySubject && name == "":
		l.add(step, WorksYes, "", "only a revocation of %s reaches her token, and no other name of hers", list(before))
	default:
		l.add(step, WorksYes, "", "a revocation of %s reaches her token", list(before))
	}
}

// nameInIDToken returns the name under which people know the user of an ID token, or "".
func nameInIDToken(idToken string) string {
	id, err := verify.ParseAnyAlgorithm(idToken)
	if err != nil {
		return ""
	}
	name, _ := membersOf(&id.Claims)["preferred_username"].(string)
	return name
}

// keepOnlySubject proposes sub as the only user claim, so that a receipt names no claim that tokens lack. It reports whether that is
// a change.
func (l *life) keepOnlySubject(ctx context.Context) bool {
	only := []string{"sub"}
	if slices.Equal(gatewayform.Reading(l.draft, l.vendor.Reading).UserClaims, only) {
		return false
	}
	return l.tryChange(ctx, patch{"user_claims": only}, func() bool { return len(l.readNames(ctx)) > 0 })
}

// addUserClaims adds to a change what makes gateways read the claims, which have these values. known are the names that they read.
func (l *life) addUserClaims(change patch, claims, values, known []string) {
	reading := gatewayform.Reading(l.draft, l.vendor.Reading)
	listed := reading.UserClaims
	if !l.draft.NamesUsers() {
		listed = l.vendor.DefaultReading().UserClaims
	}
	for i, claim := range claims {
		if claim != "sub" && !slices.Contains(known, values[i]) {
			listed = keymanagers.Union(listed, []string{claim})
		}
		known = keymanagers.Union(known, values[i:i+1])
	}
	if !slices.Equal(listed, reading.UserClaims) {
		change["user_claims"] = listed
	}
	if reading.SubjectClaim == "" && !slices.Contains(claims, "sub") && !slices.Contains(claims, "username") {
		change["subject_claim"] = claims[0]
	}
}

// callAsUser calls an operation for users with her token.
func (l *life) callAsUser(ctx context.Context) {
	const step = stepUserAPI
	token := l.judge(ctx, l.draft, l.user.token).Claims
	if token == nil {
		l.skip("try again when the server answers", "no gateway reads her token now", step)
		return
	}

	call := l.planCall(ctx, l.user.sample, token)
	call.UsersOnly = true
	first := l.judgeCall(ctx, l.user.token, call)
	asksByParameter := len(keymanagers.TokenParameters(l.draft)) > 0
	if first.Reason == core.WrongAudience && !asksByParameter {
		l.tryDefaultAudience(ctx, l.user.sample, call)
	}

	machineWorks := l.machine.token != "" && l.judge(ctx, l.draft, l.machine.token).Accepted
	canCompare := machineWorks || !l.offersMachines() && l.machine.token == "" // else a mark could let machines pass as users
	needsMark := !l.passesAsUser(ctx, l.user.sample)
	if needsMark && canCompare {
		l.findUserMark(ctx, token)
	}

	if l.judgeCall(ctx, l.user.token, call).Accepted {
		l.userPassed = &call
	}
	l.reportCall(ctx, step, l.user.sample, call, first)
	switch f := l.out.last(); {
	case needsMark && !canCompare:
		f.Fix = "the check can propose user_marks only beside a machine's token; " + bringClient
		f.Command = l.checkAgain(clientFlags)
	case asksByParameter && l.hasNewParameters() && l.judgeCall(ctx, l.user.token, call).Reason == core.WrongAudience:
		f.Fix = "her authorization request needs the token_parameters too; save them, and sign in again"
		f.Command = l.checkWithUser()
	}
}

// hasNewParameters reports whether her tokens may have been asked for without the draft's token_parameters.
func (l *life) hasNewParameters() bool {
	saved := l.v.KeyManager(l.in.Tenant, l.draft.GetName())
	return !l.user.isFresh || keymanagers.TokenParameters(saved).Encode() != keymanagers.TokenParameters(l.draft).Encode()
}

// findUserMark looks for a claim that shows her token to be a user's, but not the machine's.
func (l *life) findUserMark(ctx context.Context, token *verify.Claims) {
	claims, _ := namesIn(membersOf(token), "", token)
	if subject := l.draft.GetSubjectClaim(); subject != "" {
		claims = append(claims, subject)
	}
	for _, claim := range claims {
		marks := []string{claim}
		if claim != "sub" { // every user's token has a subject, so that mark needs no others
			marks = keymanagers.Union(gatewayform.Reading(l.draft, l.vendor.Reading).UserMarks, marks)
		}
		if l.tryChange(ctx, patch{"user_marks": marks}, func() bool {
			return l.passesAsUser(ctx, l.user.sample) && (l.machine.token == "" || !l.passesAsUser(ctx, l.machine))
		}) {
			return
		}
	}
}

// sendOtherTokens sends her ID token and her refresh token as bearer tokens, to an API that asks for nothing.
func (l *life) sendOtherTokens(ctx context.Context) {
	refused := func(token string) bool { return token == "" || !l.judge(ctx, l.draft, token).Accepted }
	for _, other := range []struct{ step, name, token, flag, scope string }{
		{stepIDToken, "ID token", l.user.idToken, "--id-token-file", "openid"},
		{stepRefreshToken, "refresh token", l.user.refreshToken, "--refresh-token-file", "offline_access"},
	} {
		if other.token == "" && l.user.isFresh {
			l.skip("", "she has got no "+other.name+"; some servers want the scope "+other.scope+" for that", other.step)
			continue
		}
		if other.token == "" {
			l.skip("if the server issues one, give it to the check with "+other.flag, "she has no "+other.name, other.step)
			continue
		}

		verdict := l.judge(ctx, l.draft, other.token)
		switch verdict.Reason {
		case core.Unreachable, core.Internal:
			l.skip("let the server answer an unknown token as inactive, or try again", "it is refused, but only with "+describeRefusal(verdict), other.step)
			continue
		case core.Expired, core.Revoked:
			l.skip(bringUser, "it is refused, but only with "+describeRefusal(verdict), other.step)
			continue
		}
		if !verdict.Accepted {
			l.add(other.step, WorksYes, "", "a gateway refuses her %s with %s", other.name, describeRefusal(verdict))
			continue
		}

		detail := fmt.Sprintf("a gateway takes her %s for an access token", other.name)
		if slices.ContainsFunc(l.listAccessMarks(ctx), func(mark string) bool {
			return l.tryChange(ctx, patch{"access_token_marks": []string{mark}}, func() bool {
				return !refused(l.user.token) && refused(l.user.idToken) && refused(l.user.refreshToken)
			})
		}) {
			l.propose(other.step, l.takeProposal(), "%s", detail)
			continue
		}
		l.fail(other.step, "let the server add a claim that only access tokens have, and run the check again", "%s", detail)
	}
}

// listAccessMarks returns the marks of her access token that may say what kind of token it is. Other claims differ by chance.
func (l *life) listAccessMarks(ctx context.Context) (marks []string) {
	token := l.judge(ctx, l.draft, l.user.token).Claims
	if token == nil {
		return nil
	}

	all := membersOf(token)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		mark := fmt.Sprintf("%s=%v", name, all[name])
		text := strings.ToLower(mark)
		if slices.Contains(gatewayform.Reading(l.draft, l.vendor.Reading).ScopeClaims, name) {
			marks = append(marks, name)
		} else if strings.Contains(text, "access") || strings.Contains(text, "typ") || strings.HasSuffix(name, "use") {
			marks = slices.Insert(marks, 0, name, mark) // the name alone also fits a token_type of DPoP
		}
	}

	return slices.DeleteFunc(marks, func(mark string) bool {
		return strings.HasPrefix(mark, "grant_type") || strings.ContainsAny(mark, " [") // these differ between access tokens
	})
}

// trySignOut looks whether a revocation of a user can end her sessions at the server. It touches no real user.
func (l *life) trySignOut(ctx context.Context, mayCall bool) {
	const step = stepSignOut
	keeper, ok := l.connector.(keymanagers.UserKeeper)
	if !ok || !mayCall || l.in.IsGuest {
		return
	}

	var err error
	prober, canProve := l.connector.(keymanagers.SignOutProber)
	if canProve {
		err = prober.ProbeSignOut(ctx)
	} else {
		_, err = keeper.FindUsers(ctx, newCheckName())
	}
	switch {
	case keymanagers.IsOutage(ctx, err):
		l.skip("try again when the server answers", err.Error(), step)
	case err != nil:
		l.add(step, WorksNo, "give Keyraft that right, or end a revoked user's sessions at the server yourself",
			"a revocation cannot sign a user out there: %v", err)
	case !canProve:
		l.skip("", "Keyraft may look users up, but only a real revocation shows whether it may sign them out", step)
	default:
		l.add(step, WorksYes, "", "Keyraft may sign users out when you revoke them")
	}
}
