package federation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// This file tells an administrator how long the logins at a provider last, and why.

var errNoRefreshToken = errors.New(
	"it sends no refresh token, so its users must sign in again after recheck_after; add offline_access to scope")

// lastToken is what the latest logins at a provider through this node have brought.
type lastToken struct {
	generation uint64 // of the provider
	isKnown    bool   // there was a first login
	isMissing  bool   // it had no refresh token
	lifetime   int64  // of that token in seconds; 0: the provider does not say
	isRefused  bool   // the last offline login had none
}

// noteToken remembers for describeLifetime what a new login has brought.
func (l *Broker) noteToken(v *state.View, p *state.IdentityProvider, login *state.ProviderLogin) {
	if p.GetKind() != KindOIDC || p.GetRecheckAfter() == 0 {
		return
	}
	if isStrict(p) && !hasToken(login) {
		l.reportFailure(p, errNoRefreshToken)
	}

	last := l.lastTokenOf(p)
	if isOfflineLogin(login) {
		last.isRefused = !hasToken(login)
	} else {
		last.isKnown = true
		last.isMissing = !hasToken(login)
		last.lifetime = max(login.GetRefreshUntil()-l.nowSeconds(v), 0)
	}
	l.lastTokens.Store(p.GetId(), last)
}

func (l *Broker) lastTokenOf(p *state.IdentityProvider) lastToken {
	if last, ok := l.lastTokens.Load(p.GetId()); ok && last.generation == p.GetGeneration() {
		return last
	}
	return lastToken{generation: p.GetGeneration()}
}

// describeLifetime returns the findings "logins" and "offline grants".
func (l *Broker) describeLifetime(ctx context.Context, v *state.View, p *state.IdentityProvider) []Finding {
	limit, fix := describeLimit(v, p)
	switch {
	case p.GetKind() == KindSAML:
		return []Finding{{"logins", true, "a SAML provider cannot be asked again, so a login " + limit, fix}}
	case p.GetRecheckAfter() == 0:
		return []Finding{{"logins", true, "recheck_after is 0, so the provider is never asked again, and a login " + limit, "set recheck_after"}}
	}

	d, err := l.loadDiscovery(ctx, p)
	if err != nil {
		return nil // another finding says why
	}
	last := l.lastTokenOf(p)
	isOffered := isGoogle(d) || isKeycloak(d) || slices.Contains(d.Scopes, offlineAccess)
	isAsked := hasOfflineScope(p) || asksForTokens(p) && isOffered

	logins := describeRechecks(p, last, isAsked || isKeycloak(d), limit)
	switch {
	case isStrict(p):
		return []Finding{logins}
	case last.isRefused:
		return []Finding{logins, {
			"offline grants", true, "the provider has refused the last request for an offline token through this node, so such a grant " + limit,
			"let Keyraft's client and its users have offline_access there",
		}}
	case isAsked && (last.isMissing || isKeycloak(d) && !hasOfflineScope(p)):
		return []Finding{logins, {
			"offline grants", true, "the browser fetches an offline token for them by a second authorization, and they last as long as that", "",
		}}
	}
	return []Finding{logins}
}

// describeRechecks returns the finding "logins" for a provider with rechecks. limit is from describeLimit.
func describeRechecks(p *state.IdentityProvider, last lastToken, expectsToken bool, limit string) Finding {
	const allow = "let Keyraft's client there have refresh tokens and the scope offline_access"
	asked := "a login lasts as long as the provider's refresh token, which is tried when it was last used more than %s ago"
	interval := p.GetRecheckAfter()
	switch {
	case last.isMissing:
		return Finding{"logins", true, "the last login through this node got no refresh token, and such a login " + limit, allow}
	case !last.isKnown && !expectsToken:
		return Finding{"logins", true, "the provider is not asked for offline_access, and a login without a refresh token " + limit, allow}
	case !last.isKnown:
		return Finding{"logins", true, fmt.Sprintf(asked+"; one that gets none %s", inWords(interval), limit), "sign in, and check again"}
	case last.lifetime == 0:
		return Finding{"logins", true, fmt.Sprintf(asked+"; the provider does not say when it ends", inWords(interval)), ""}
	case last.lifetime <= shortToken:
		interval = min(interval, shortRecheck)
	}
	return Finding{"logins", true, fmt.Sprintf(
		asked+"; the provider ends it after %s without a use, so access tokens that can be refreshed last at most %s",
		inWords(interval), inWords(last.lifetime), inWords(max(last.lifetime/2, shortRecheck))), ""}
}

// describeLimit says when a login ends that has no refresh token, as the end of a sentence, and what would make that safer.
func describeLimit(v *state.View, p *state.IdentityProvider) (limit, fix string) {
	switch {
	case isStrict(p) && p.GetRecheckAfter() == 0:
		return "has no limit but the client's lifetimes, since max_unconfirmed is 0", "set max_unconfirmed, or disable leavers here too"
	case isStrict(p):
		return fmt.Sprintf("ends after %s, since max_unconfirmed is 0", inWords(p.GetRecheckAfter())), ""
	}

	limit = fmt.Sprintf("ends %s after the provider has last confirmed its user, on any device (max_unconfirmed)",
		inWords(p.GetMaxUnconfirmed()))
	isSignalled, _ := signalsLeavers(v, p) // a failed read fails the request
	sources, _ := enabledSourcesOf(v, p)
	switch {
	case p.GetMaxUnconfirmed() < DefaultMaxUnconfirmed:
	case isSignalled:
		return "has no limit but the client's lifetimes, since the provider's events report leavers", ""
	case len(sources) > 0:
		limit += ", unless a SCIM source manages her"
	}
	return limit, ""
}

// inWords returns a number of seconds as "15 minutes". From two minutes on, it rounds to those.
func inWords(seconds int64) string {
	n, unit := seconds, "second"
	switch minutes := (seconds + 30) / 60; {
	case seconds < 120 && seconds != 60:
	case minutes%60 != 0:
		n, unit = minutes, "minute"
	default:
		n, unit = minutes/60, "hour"
	}
	if n != 1 {
		unit += "s"
	}
	return fmt.Sprint(n, " ", unit)
}
