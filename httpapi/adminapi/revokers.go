package adminapi

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// A revoker, such as a fraud system, ends the tokens and logins of people, and learns nothing about them.

var errOnlyPeople = oauth.InsufficientScope.With("this token may only revoke people; name one in subject, without key_manager")

// narrowToPerson makes sure that a revoker's target is a person. It reports whether she has no account, which is no error: she may be
// about to sign in for the first time.
func (a *api) narrowToPerson(r *request, t *tokens.Target) (isUnknown bool, err error) {
	if t.Subject == "" || t.KeyManager != "" {
		return false, errOnlyPeople
	}
	if isUser, err := r.view.IsSubject(r.tenant, t.Subject); isUser || err != nil {
		return false, err
	}

	// Her provider's subject comes before a client, a workload or a user name that happens to be the same.
	var issuers []string
	for _, p := range r.view.IdentityProviders(r.tenant) {
		subject, isQualified := strings.CutPrefix(t.Subject, p.GetIssuer()+"#")
		accounts, err := a.Federation.AccountsOf(r.view, p, subject)
		if err != nil || isQualified && len(accounts) > 0 {
			return false, err
		}
		if len(accounts) > 0 && !slices.Contains(issuers, p.GetIssuer()) {
			issuers = append(issuers, p.GetIssuer())
		}
	}

	switch {
	case len(issuers) > 1:
		return false, invalidField("subject", "nothing was revoked: several providers have this subject; put your issuer and a # before it")
	case len(issuers) == 1:
		t.Subject = issuers[0] + "#" + t.Subject
		return false, nil
	case r.view.Client(r.tenant, t.Subject) != nil || strings.HasPrefix(t.Subject, state.APIKeySubject("")):
		return false, errOnlyPeople
	}
	return true, nil
}
