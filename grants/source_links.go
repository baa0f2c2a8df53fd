package grants

import (
	"context"
	"fmt"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/bounded"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens/verify"
)

// linkedIssuers remembers the Raft index from which a tenant's record of a linked issuer is known to exist.
type linkedIssuers = bounded.Map[linkedIssuer, uint64]

type linkedIssuer struct {
	tenant, record string
	tenantCreated  int64  // a new tenant of the same name lacks the record
	epoch          uint64 // a restore may have lost the record
}

// linkSources links a new token to the third parties' tokens that it is issued for. Revoking such a token, its
// client, its subject or its issuer then revokes the new token too (ADR 94). It applies to every token exchange,
// to ID-JAGs, and to the assertion grants of agents. It returns command.Stale if the request must be decided again.
func (p *Pipeline) linkSources(ctx context.Context, in *Input, d *Decision, grant oauth.GrantType) error {
	isExchange := grant == oauth.GrantTokenExchange
	if len(in.assertions) == 0 || !isExchange && !d.fromIDJAG && in.Client.GetAgent() == nil || in.View.Counters().Level < derivedFromLevel {
		return nil
	}
	code := oauth.InvalidGrant
	if isExchange {
		code = oauth.InvalidRequest
	}
	next := verify.Claims{DerivedFrom: d.DerivedFrom}
	var issuers []string
	for _, x := range in.assertions {
		issuer, links := p.buildLinks(in, x)
		if isStopped(in, x, issuer) {
			return code.With("the presented token, or its subject, was stopped; get a new token from its issuer")
		}
		for _, link := range links {
			if !next.InheritTargets(&verify.Claims{Grant: link}) {
				return code.With("the chain of token exchanges is too long; exchange an earlier token")
			}
		}
		issuers = append(issuers, x.issuer.GetIssuer(), issuer)
	}
	d.DerivedFrom = next.DerivedFrom
	return p.recordLinkedIssuers(ctx, in, slices.Compact(issuers))
}

// buildLinks returns the links for a third party's token, and the issuer under which the token is revoked.
func (p *Pipeline) buildLinks(in *Input, x *assertion) (issuer string, links []string) {
	issuer = x.issuer.GetIssuer()
	links = []string{state.IssuerLink(issuer)}
	if x.claims == nil { // a SAML assertion
		return issuer, links
	}
	read := verify.Claims{JTI: x.claims.JTI} // only a key manager has revocations of clients and subjects
	if m, ok := in.View.KeyManagerOf(in.Tenant.GetId(), issuer); ok && p.cfg.ReadExternal != nil {
		issuer, read = p.cfg.ReadExternal(m, x.claims)
	}
	for _, t := range [...][2]string{{verify.KindToken, read.JTI}, {verify.KindClient, read.ClientID}, {verify.KindSubject, read.Subject}} {
		if t[1] != "" {
			links = append(links, state.SourceLink(issuer, t[0], t[1]))
		}
	}
	return issuer, links
}

// isStopped reports whether an administrator has stopped the tree of a third party's token, or has stopped its
// subject after it was issued. Without this check, an agent could simply exchange the token again.
func isStopped(in *Input, x *assertion, issuer string) bool {
	// A token without iat may be as old as its issuer's longest lifetime.
	issuedAt := x.expires - firstPositive(x.issuer.GetMaxLife(), defaultAssertionLife)
	if x.claims != nil && x.claims.IssuedAt != 0 {
		issuedAt = x.claims.IssuedAt
	}
	isRevoked := func(link string) bool {
		_, revoked := in.View.IsRevoked(in.Tenant.GetId(), "", state.LinkKind, link, 0, issuedAt)
		return revoked
	}
	subject := x.subject
	if x.user != nil {
		subject = x.user.GetId()
	}
	return isRevoked(state.StopLink(subject)) || x.claims != nil && isRevoked(state.SourceLink(issuer, verify.KindToken, x.claims.JTI))
}

// recordLinkedIssuers tells the state machine that the tenant links tokens to these issuers. Each node writes
// about once a month for each issuer.
//
// A revocation that is applied before the record revokes no links. The request must therefore be decided on a
// view that includes the record, and so shows such a revocation. Otherwise the error is command.Stale.
func (p *Pipeline) recordLinkedIssuers(ctx context.Context, in *Input, issuers []string) error {
	var needed uint64
	for _, issuer := range issuers {
		id, expires := state.LinkedIssuerRecord(issuer, p.nowUnix(in.View))
		key := linkedIssuer{in.Tenant.GetId(), id, in.Tenant.GetCreatedAt(), in.View.Epoch()}
		index, known := p.linked.Load(key)
		if !known {
			result, err := p.cfg.Propose(ctx, &command.Consume{Tenant: key.tenant, ValueKind: state.LinkedIssuerKind, Id: id, ExpiresAt: expires})
			if err == nil && result.Reject != command.AlreadyUsed {
				err = result.Err()
			}
			if err != nil {
				return fmt.Errorf("note an issuer whose tokens are exchanged: %w", err)
			}
			index, _ = p.linked.LoadOrStore(key, result.Index)
		}
		needed = max(needed, index)
	}
	if in.View.Index() < needed {
		return command.Stale
	}
	return nil
}

// IssuerOf returns the identifier under which a tenant trusts the issuer of a third party's JWT.
func IssuerOf(c *verify.Claims) string { return issuerOf(c) }
