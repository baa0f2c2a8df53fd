package server

import (
	"context"
	"errors"
	"runtime"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/logout"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/ntlm"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/tenants/audit"
)

// buildUsers creates the user store and the services that check credentials against it.
func (s *Services) buildUsers() (err error) {
	if s.cfg.forkOf != nil { // one pool limits the memory of all hashes
		s.Passwords = s.cfg.forkOf.Passwords
	} else if s.Passwords, err = seal.NewPasswords(max(1, runtime.GOMAXPROCS(0)/2), 256, s.cfg.PasswordCost); err != nil {
		return err
	}
	s.logouts, err = logout.New(logout.Config{
		View: s.View, Now: s.cfg.Now, Log: s.log, Minter: s.Minter, Keys: s.SigningKeys, Subjects: s.subjects,
		ClientKeys: s.authenticator.EncryptionKeys, Post: s.outbound.PostForm,
	})
	if err != nil {
		return err
	}
	s.directories = &identity.Directories{Seal: s.storageSealer.Seal, Open: s.storageSealer.Open, Dial: s.outbound.Dial, Log: s.log}
	s.Users, err = identity.NewUsers(identity.UsersConfig{
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Passwords: s.Passwords, Policy: s.cfg.UserPolicy,
		TokensEnd: s.Revoker.TokensEnd, Ended: s.logouts.NotifyLogout, Directories: s.directories, Log: s.log,
		AdmitCheck: s.cfg.admitPasswordCheck,
	})
	if err != nil {
		return err
	}
	s.realms = &identity.Realms{Users: s.Users, Propose: s.Propose, Seal: s.storageSealer.Seal, Open: s.storageSealer.Open}
	s.ntlm = s.newNTLM()
	return nil
}

// buildLogins creates the services for sessions, consents, password resets, second factors
// and external logins.
func (s *Services) buildLogins() error {
	s.Consents = &identity.Consents{Propose: s.Propose, View: s.View}
	s.resets = &identity.Resets{Users: s.Users, Hashes: s.ClusterKeys.HashSecret, Seal: s.Sealer.Seal, Open: s.Sealer.Open}
	var errs [3]error
	s.Sessions, errs[0] = identity.NewSessions(identity.SessionsConfig{
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Ended: s.logouts.NotifyLogout,
		Seal: s.Sealer.Seal, Open: s.Sealer.Open, Hashes: s.ClusterKeys.HashSecret,
	})
	s.Factors, errs[1] = identity.NewFactors(identity.FactorsConfig{
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Users: s.Users, Issuer: s.SigningKeys.Issuer,
		Seal: s.Sealer.Seal, Open: s.Sealer.Open, OpenKept: s.storageSealer.Open, Hashes: s.ClusterKeys.HashSecret,
	})
	s.broker, errs[2] = federation.New(federation.Config{
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Users: s.Users, Issuer: s.SigningKeys.Issuer,
		Seal: s.Sealer.Seal, Open: s.Sealer.Open, OpenKept: s.storageSealer.Open, Keys: s.samlKeys, Outbound: s.outbound,
		KeySkipped: s.logSkippedKey,
		Failed: func(provider string, err error) {
			s.log.Warn("a login at an identity provider failed; run keyraft identity-provider check for details", "provider", provider, "err", err)
		},
	})
	s.buildSignals()
	return errors.Join(errs[:]...)
}

// newNTLM creates the NTLM authenticator, which is disabled unless a helper program is
// configured. A login succeeds only after it is written to the audit log.
func (s *Services) newNTLM() *identity.NTLM {
	n := &identity.NTLM{
		Users: s.Users, Name: s.cfg.NTLM.Domain, Tenants: s.cfg.NTLM.Tenants, Seal: s.Sealer.Seal, Open: s.Sealer.Open, Log: s.log,
	}
	if len(n.Tenants) == 0 {
		n.Tenants = []string{state.GlobalTenant}
	}
	if len(s.cfg.NTLM.Helper) > 0 {
		n.Domain = ntlm.NewDomain(s.cfg.NTLM.Helper)
	}
	n.Audit = func(ctx context.Context, client *state.Client, user string, ok bool) error {
		origin := audit.Origin{Tenant: client.GetTenant(), Actor: "client " + client.GetId(), Address: httpapi.ClientIPFrom(ctx)}
		if !ok {
			s.Events.Count(audit.Event{
				Tenant: origin.Tenant, Actor: origin.Actor, Action: "refuse", Kind: "login by NTLM", Target: user, Address: origin.Address,
			})
			return nil
		}
		return audit.RecordAction(audit.WithOrigin(ctx, origin), s.Propose, "accept", "login by NTLM", user)
	}
	return n
}
