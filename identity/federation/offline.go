package federation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	offlineAccess = "offline_access"
	trialTimeout  = 2 * time.Second // for which a login waits until the provider has said whether it takes that scope
)

// ErrRepeat means that a provider may have refused a login only because we have asked for a refresh token. Begin it again with
// LoginOptions.IsRepeated.
var ErrRepeat = errors.New("the provider has refused a login with offline_access")

// askForRefreshToken adds to the authorization request u what makes p send a refresh token. It reports whether p may refuse the
// request for that. isOffline is LoginOptions.IsOffline.
func (l *Broker) askForRefreshToken(ctx context.Context, p *state.IdentityProvider, d *discovery, u *url.URL, isOffline bool) bool {
	wider, addsScope := scopeOf(p)+" "+offlineAccess, false
	switch {
	case !asksForTokens(p):
	case isGoogle(d):
		*u = withParameters(*u, "access_type", "offline")
	case hasOfflineScope(p):
	case isKeycloak(d):
		// It sends a token anyway. With offline_access in a first login, it would drop the session on which single sign-on depends.
		addsScope = isOffline
	default:
		addsScope = slices.Contains(d.Scopes, offlineAccess) && !l.refusesScope(ctx, p, *u, wider)
	}
	if addsScope {
		*u = withParameters(*u, "scope", wider)
	}

	switch {
	case isOffline && isKeycloak(d):
		*u = withParameters(*u, "prompt", "none", "login_hint", "")
	case isOffline:
		*u = withParameters(*u, "prompt", "consent") // OpenID Connect Core §11
	}
	return addsScope || isOffline
}

// asksForTokens reports whether p is asked for more than its scope names, so that it sends refresh tokens.
func asksForTokens(p *state.IdentityProvider) bool { return p.GetRecheckAfter() > 0 && !isStrict(p) }

func hasOfflineScope(p *state.IdentityProvider) bool {
	return slices.Contains(strings.Fields(scopeOf(p)), offlineAccess)
}

func isGoogle(d *discovery) bool { return strings.HasSuffix(d.Authorization, "/o/oauth2/v2/auth") }

func isKeycloak(d *discovery) bool {
	return strings.HasSuffix(d.Token, "/protocol/openid-connect/token")
}

// refusesScope reports whether p refuses the request u with a wider scope. Some providers then show an error page, from which no
// user returns, so a node tries it by itself first, without a user. In doubt it says no.
func (l *Broker) refusesScope(ctx context.Context, p *state.IdentityProvider, u url.URL, wider string) bool {
	callback := u.Query().Get("redirect_uri")
	passes := func(ctx context.Context, scope string) bool {
		trial := withParameters(u, "scope", scope, "prompt", "none", "state", randomToken(), "nonce", randomToken(), "login_hint", "")
		resp, err := l.call(ctx, p, outbound.Request{Method: http.MethodGet, URL: trial.String(), Limit: maxResponse})
		if err != nil {
			return false
		}
		next := resp.Header.Get("Location")
		return strings.HasPrefix(next, callback) && !strings.Contains(next, "error="+string(oauth.InvalidScope))
	}

	key := fmt.Sprint("scopes of ", p.GetId(), " ", p.GetGeneration())
	verdict, _ := l.documents.get(ctx, key, freshDocument, func() ([]byte, error) { // it fails only if the request ends
		ctx, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		return strconv.AppendBool(nil, !passes(ctx, wider) && passes(ctx, scopeOf(p))), nil
	})
	return string(verdict) == "true"
}

// withParameters returns u with these names and values in its query. An empty value removes its parameter.
func withParameters(u url.URL, pairs ...string) url.URL {
	query := u.Query()
	for pair := range slices.Chunk(pairs, 2) {
		if query.Del(pair[0]); pair[1] != "" {
			query.Set(pair[0], pair[1])
		}
	}
	u.RawQuery = query.Encode()
	return u
}

// mayRefuseScope reports whether the response is an error that a scope can have caused. access_denied is most often the user's
// own choice, but Okta also says it if no policy allows the scopes.
func (a Callback) mayRefuseScope() bool {
	if a.Error != string(oauth.AccessDenied) {
		return a.Error != "" && a.Error != string(oauth.LoginRequired)
	}
	text := strings.ToLower(a.Description)
	return strings.Contains(text, "scope") || strings.Contains(text, "offline") || strings.Contains(text, "policy")
}
