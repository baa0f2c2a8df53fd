package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
)

var (
	errUserinfoFailed  = errors.New("read its userinfo")
	errUserinfoRefused = errors.New("its userinfo refuses the access token")
)

// completeClaims adds to the claims of an ID token what the provider says only in userinfo or in its access token. Some providers,
// such as AD FS, refuse their own tokens at userinfo. The ID token is then all that they say.
func (l *Broker) completeClaims(
	ctx context.Context, p *state.IdentityProvider, d *discovery, access string, claims map[string]json.RawMessage,
) error {
	isMissing := func(name string) bool { return name != "" && oauth.FindClaim(claims, name) == nil }
	if slices.ContainsFunc(wantedClaims(p), isMissing) {
		if err := l.mergeUserinfo(ctx, p, d, access, claims); err != nil && !errors.Is(err, errUserinfoRefused) {
			return err
		}
	}
	mergeAccessTokenRoles(p, access, claims)
	return nil
}

// wantedClaims returns the names of the claims that are worth a call to userinfo. Some may be "".
func wantedClaims(p *state.IdentityProvider) []string {
	sources := map[string]string{
		"name": "name", "given_name": "given_name", "family_name": "family_name", "email": "email",
		"preferred_username": cmp.Or(p.GetUsernameClaim(), "preferred_username"),
	}
	if slices.Contains(strings.Fields(scopeOf(p)), "phone") {
		sources["phone_number"] = "phone_number"
	}
	for _, m := range p.GetClaimMapping() {
		sources[m.GetLocal()] = m.GetRemote()
	}

	wanted := append(slices.Collect(maps.Values(sources)), p.GetSubjectClaim(), p.GetUsernameClaim(), p.GetRolesClaim())
	if !p.GetTrustEmail() {
		wanted = append(wanted, "email_verified")
	}
	for _, condition := range p.GetBoundClaims() {
		wanted = append(wanted, condition.GetName())
	}
	return wanted
}

// mergeUserinfo adds the provider's userinfo claims to claims; ID token claims take precedence. The sub must
// match (OpenID Connect Core §5.3.2).
func (l *Broker) mergeUserinfo(
	ctx context.Context, p *state.IdentityProvider, d *discovery, access string, claims map[string]json.RawMessage,
) error {
	if d.Userinfo == "" || access == "" {
		return nil
	}

	resp, err := l.call(ctx, p, outbound.Request{
		Method: http.MethodGet, URL: d.Userinfo, Header: http.Header{"Authorization": {"Bearer " + access}, "Accept": {"application/json"}},
		Limit: maxResponse, Repeatable: true,
	})
	switch {
	case errors.Is(err, outbound.ErrTooLarge):
		return fmt.Errorf("read its userinfo: %w", err)
	case err != nil:
		return fmt.Errorf("%w: %w", errUserinfoFailed, err)
	case resp.Status >= http.StatusInternalServerError || resp.Status == http.StatusTooManyRequests:
		return fmt.Errorf("%w: it answers %d", errUserinfoFailed, resp.Status)
	case resp.Status >= http.StatusBadRequest:
		return fmt.Errorf("%w with %d", errUserinfoRefused, resp.Status)
	}

	info := map[string]json.RawMessage{}
	if resp.Status != http.StatusOK || json.Unmarshal(resp.Body, &info) != nil {
		return fmt.Errorf("its userinfo answers %d and no JSON", resp.Status)
	}
	if textOf(info["sub"]) != textOf(claims["sub"]) {
		return errors.New("its userinfo describes another user")
	}

	delete(info, "auth_time") // trusted only from the ID token, like iat
	delete(info, "iat")
	// email_verified applies only to the email address in the same document.
	if email, ok := claims["email"]; !ok {
		delete(claims, "email_verified")
	} else if textOf(email) != textOf(info["email"]) {
		delete(info, "email_verified")
	}

	for name, value := range info {
		if _, ok := claims[name]; !ok {
			claims[name] = value
		}
	}
	return nil
}
