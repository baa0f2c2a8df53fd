package grants

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
)

const howToActForAnother = "send a token of that user as subject_token, and the token of whoever acts for her as actor_token"

// foreignParameters lists how other servers are asked for somebody else's token. If we ignored one, the caller would take its own
// token for that.
var foreignParameters = [...]struct {
	name   string
	advice oauth.Fixed
}{
	{"requested_subject", howToActForAnother}, // Keycloak, WSO2, Apache Knox
	{"requested_issuer", "this server issues only its own tokens; leave it out, or ask for an ID-JAG with requested_token_type"}, // Keycloak
	{"requested_token_use", "send the caller's token as subject_token in a token exchange (RFC 8693)"},                           // Entra ID, AD FS
}

// refuseForeignParameters looks only at the grants in which other servers take these parameters.
func refuseForeignParameters(grant oauth.GrantType, form Form) error {
	if (grant == oauth.GrantJWTBearer || grant == oauth.GrantSAML2Bearer) && form.Get("actor_token") != "" {
		return oauth.InvalidRequest.With("this grant type takes no actor_token; to act for a user, send it in a token exchange")
	}
	if grant != oauth.GrantTokenExchange && grant != oauth.GrantJWTBearer {
		return nil
	}
	for _, p := range foreignParameters {
		if form.Get(p.name) != "" {
			return oauth.InvalidRequest.Withf("%s is not supported; %s", oauth.Fixed(p.name), p.advice)
		}
	}
	return nil
}

// findActingPerson returns the party of the actor token a if that is a person, and not the subject of s. Each user is nil if she has no
// account here.
func (g tokenExchange) findActingPerson(in *Input, s, a *presentedToken, subjectUser, actorUser *state.User) *audit.Party {
	isSubject := a.issuer == s.issuer && a.subject == s.subject
	if actorUser != nil {
		isSubject = actorUser.GetId() == subjectUser.GetId()
	}
	if isSubject || actorUser == nil && (a.external == nil || g.assertions.isProgram(in, a.external)) {
		return nil
	}
	return &audit.Party{User: actorUser, Issuer: a.issuer, Subject: a.subject}
}

// workloadPrefixes begin the subjects that SPIFFE, Kubernetes, GitHub Actions and GitLab CI give to programs.
var workloadPrefixes = []string{"spiffe://", "system:serviceaccount:", "repo:", "project_path:"}

// isProgram reports whether another issuer's token shows that no person is its subject. One that does not may be a person's.
func (a *assertions) isProgram(in *Input, x *assertion) bool {
	var sub string
	_ = json.Unmarshal(x.fields["sub"], &sub) // it may have none
	if x.client != "" || slices.ContainsFunc(workloadPrefixes, func(prefix string) bool { return strings.HasPrefix(sub, prefix) }) {
		return true
	}

	if m := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer()); m != nil && a.readClaims != nil {
		return x.readBy(a.readClaims, m).ForClient
	}
	read := *x.claims
	_, _ = new(verify.ClaimMapping).Apply(&read) // a claim of another form shows nothing
	return read.ForClient
}

// recordActingPerson writes the audit row for a token with which a person acts for another. Without the row, nobody gets the token.
func (p *Pipeline) recordActingPerson(ctx context.Context, x *tokenRequest) error {
	d := &x.out
	if d.actingPerson == nil {
		return nil
	}

	act := audit.Impersonation{
		Tenant: x.claims.Tenant, Client: x.claims.ClientID, Actor: *d.actingPerson,
		Subject: audit.Party{User: d.user, Issuer: d.Authorization.GetIssuer(), Subject: cmp.Or(d.SubjectClient, d.Subject)},
		TokenID: x.issuedID, Scope: d.Scope, Audience: d.Audience, Expires: x.claims.Expires,
	}
	if x.sender != nil {
		act.Address, act.Request = x.sender.Identify()
	}
	if err := audit.RecordImpersonation(ctx, p.cfg.Propose, &act); err != nil {
		return fmt.Errorf("record who acts for whom: %w", err)
	}
	return nil
}
