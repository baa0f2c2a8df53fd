package server

import (
	"context"
	"errors"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers/signals"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens/destination"
)

// buildSignals creates the services by which key managers and identity providers end access here.
func (s *Services) buildSignals() {
	s.providerLogins = &federation.Logins{
		Broker: s.broker, Sessions: s.Sessions, TokensEnd: s.Revoker.TokensEnd, UpdateOtherAccounts: s.newSCIM().UpdateOtherAccounts,
		Patience: s.cfg.RecheckPatience,
		AsProvider: func(ctx context.Context, p *state.IdentityProvider) context.Context {
			origin := audit.Origin{Tenant: p.GetTenant(), Actor: "identity provider " + p.GetName(), Address: httpapi.ClientIPFrom(ctx)}
			return audit.WithOrigin(ctx, origin)
		},
	}
	s.signals = &signals.Receiver{
		View: s.View, Propose: s.Propose, Now: s.cfg.Now, Issuer: s.SigningKeys.Issuer, Logins: s.providerLogins, Log: s.log,
		Outbound: s.outbound, Secrets: destination.Secrets{Sealer: s.storageSealer.Seal, Opener: s.storageSealer.Open},
		Keys: &verify.RemoteSets{Fetch: s.cfg.Fetch, Now: s.cfg.Now, Failed: func(url string, err error) {
			s.log.Warn("cannot fetch the keys for a logout token or a security event; its sender must try again", "url", url, "err", err)
		}},
	}
}

// RecheckOwners runs federation.Logins.RecheckOwners for every enabled tenant. It is a job of the leader.
func (s *Services) RecheckOwners(ctx context.Context) error {
	v, err := s.View(ctx, state.Stale)
	if err != nil {
		return err
	}
	for _, t := range v.Tenants() {
		if !t.GetDisabled() {
			asServer := audit.WithOrigin(ctx, audit.Origin{Tenant: t.GetId(), Actor: "keyraft"})
			err = errors.Join(err, s.providerLogins.RecheckOwners(asServer, v, t.GetId()))
		}
	}
	return err
}
