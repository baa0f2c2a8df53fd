package adminapi

import (
	"fmt"
	"slices"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/verify"
)

// tryIssuer handles POST /admin/v1/trusted-issuers/{id}/check.
func (a *api) tryIssuer(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}
	i := r.view.TrustedIssuer(r.tenant, name)
	if i == nil {
		return notFound("there is no such trusted issuer")
	}
	var findings []federation.Finding
	switch {
	case issuers.IsOwnProvider(r.view, i):
		findings = append(federation.CheckOwnProvider(r.view, i), boundClaimsFinding(i))
	case i.GetKind() == issuers.KindSAML:
		findings = append(a.Federation.CheckSAMLIssuer(r.ctx, r.view, i, a.IssuerAccess.FetchMetadata), boundClaimsFinding(i))
	default:
		findings = append([]federation.Finding{boundClaimsFinding(i)}, a.tryIssuerKeys(r, i)...)
	}
	return r.writeFindings(slices.Concat(federation.CheckEnabled(i.GetDisabled()), findings, clientFindings(r.view, i)), nil)
}

func (a *api) tryIssuerKeys(r *request, i *state.TrustedIssuer) []federation.Finding {
	set, err := a.IssuerAccess.LoadKeys(r.ctx, r.view, i, a.Now().Unix())
	findings := federation.DescribeKeySet(set, err)
	switch {
	case err != nil && i.GetJwksUri() != "":
		findings[0].Fix = "look at jwks_uri; a private server may also need ca_certificates, and bearer_token or bearer_token_file"
	case err == nil && i.GetJwksUri() == "":
		findings[0] = a.compareStoredKeys(r, i, set.Keys)
	}
	if err != nil {
		return findings
	}
	return append(findings, a.compareKeysOfSameIssuer(r, i, set.Keys)...)
}

// compareStoredKeys reports whether uploaded keys are still those of their issuer, as far as that can be known.
func (a *api) compareStoredKeys(r *request, i *state.TrustedIssuer, keys []verify.Key) federation.Finding {
	f := federation.Finding{
		Step: "keys", OK: true, Detail: "not verified: the keys are a stored copy, and the issuer may have changed its own",
		Fix: "set jwks_uri, so that a change of keys is followed; a private server may need ca_certificates and bearer_token",
	}
	if i.GetName() != "" || len(issuers.WithSameIssuer(r.view, i)) > 0 { // the issuer's URL may lead to another cluster
		return f
	}
	published, err := a.IssuerAccess.LoadPublishedKeys(r.ctx, i.GetIssuer())
	switch missing := len(published) - issuers.CountCommonKeys(published, keys); {
	case err != nil:
	case missing > 0:
		f.OK = false
		f.Detail = fmt.Sprintf("the stored copy lacks %d of the keys that the issuer publishes, so their tokens are refused", missing)
	default:
		f.Detail = "the stored copy has all keys that the issuer publishes now"
	}
	return f
}

// compareKeysOfSameIssuer reports for each other record with the iss of i whether it has one of these keys.
func (a *api) compareKeysOfSameIssuer(r *request, i *state.TrustedIssuer, keys []verify.Key) []federation.Finding {
	others := issuers.WithSameIssuer(r.view, i)
	findings := make([]federation.Finding, len(others))
	var fetches sync.WaitGroup
	for n, other := range others {
		fetches.Go(func() {
			f := federation.Finding{Step: fmt.Sprintf("same issuer as %s", other.RecordName()), OK: true, Detail: "their keys differ"}
			switch set, err := a.IssuerAccess.LoadKeys(r.ctx, r.view, other, a.Now().Unix()); {
			case err != nil:
				f.Detail = "not verified: its keys cannot be read for comparison"
				f.Fix = "check that issuer"
			case issuers.CountCommonKeys(keys, set.Keys) > 0:
				f.OK = false
				f.Detail = "they have a key in common, whose tokens are refused"
				f.Fix = "give each its own signing key, or disable one"
			}
			findings[n] = f
		})
	}
	fetches.Wait()
	return findings
}

// clientFindings names the clients that the issuer's tokens belong to, but that can get no token.
func clientFindings(v *state.View, i *state.TrustedIssuer) (findings []federation.Finding) {
	ids := []string{i.GetClientId()}
	for _, rule := range i.GetClientMapping() {
		ids = append(ids, rule.GetClientId())
	}
	slices.Sort(ids)

	for _, id := range slices.Compact(ids) {
		client := v.Client(i.GetTenant(), id)
		if id != "" && (client == nil || !client.IsApproved() || client.GetDisabled()) {
			findings = append(findings, federation.Finding{
				Step: fmt.Sprintf("client %s", id), Detail: "it is deleted, disabled or not approved, so its tokens are refused",
				Fix: "look at the client, or change client_id and client_mapping",
			})
		}
	}
	return findings
}

// boundClaimsFinding returns the check result for a trusted issuer's bound_claims. The check fails if the
// issuer signs tokens for many customers and no condition limits which customers are accepted.
func boundClaimsFinding(i *state.TrustedIssuer) federation.Finding {
	f := federation.Finding{Step: "conditions on claims", OK: true, Detail: "all tokens of this issuer are accepted"}
	switch shared := issuers.OpenIssuer(i); {
	case shared != nil:
		f.OK = false
		f.Detail = "this issuer signs tokens for all of its customers, and all of them are accepted; public clients can't use them until there is a condition"
		f.Fix = "add a condition on one of these claims to bound_claims: " + shared.OwnerClaims()
	case len(i.GetBoundClaims()) > 0:
		f.Detail = "only tokens that meet bound_claims are accepted"
	}
	return f
}
