package server

import (
	"context"
	"slices"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/builtin"
	"github.com/keyraft/keyraft/tokens"
)

// buildKeyManagers creates the services for key managers and for developers' applications.
func (s *Services) buildKeyManagers() (err error) {
	s.signOuts = make(chan *state.Principal, maxWaitingSignOuts)
	s.managerKeys = keymanagers.NewKeys(keymanagers.KeysConfig{
		View: s.View, Propose: s.Propose, Fetch: s.fetchManagerKeys, Now: s.cfg.Now, Ask: s.node.Ask, Log: s.log,
		Leader: func() string { return s.node.Status().LeaderID },
	})

	issueToken := func(ctx context.Context, v *state.View, c *state.Client, api *state.API, scope string) (keymanagers.Token, error) {
		var out grants.Response
		if err := s.Pipeline.IssueForClient(ctx, v, c, api, scope, &out); err != nil {
			return keymanagers.Token{}, err
		}
		lifetime := time.Duration(out.ExpiresIn) * time.Second
		return keymanagers.Token{AccessToken: seal.Secret(out.Token), Type: "Bearer", ExpiresIn: lifetime, Scope: out.Scope}, nil
	}
	own := builtin.Vendor(builtin.Config{Clients: s.Clients, View: s.View, Lifetimes: grants.TokenLifetimes, Token: issueToken})

	s.managers, err = keymanagers.NewRegistry(keymanagers.RegistryConfig{
		Vendors: append(slices.Clip(s.cfg.Vendors), own), Outbound: s.outbound,
		Seal: s.storageSealer.Seal, Open: s.storageSealer.Open, Issuer: s.SigningKeys.Issuer, TenantOf: tokens.TenantOf,
	})
	if err != nil {
		return err
	}

	s.apps, err = applications.New(applications.Config{
		Registry: s.managers, View: s.View, Propose: s.Propose, Now: s.cfg.Now,
		Seal: s.storageSealer.Seal, Open: s.storageSealer.Open, Log: s.log, LockWait: 5 * time.Second,
		IsDryRun: s.cfg.forkOf != nil,
	})
	s.apiKeys = &applications.APIKeys{Applications: s.apps, EachSecret: func(v *state.View, fn func(*seal.Key) bool) error {
		return s.ClusterKeys.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool { return fn(key) })
	}}
	return err
}

func (s *Services) fetchManagerKeys(ctx context.Context, v *state.View, m *state.KeyManager, limit int64) ([]byte, error) {
	client, err := s.managers.ClientFor(v, m)
	if err != nil {
		return nil, err
	}
	return s.chooseFetch(client.Get)(ctx, keymanagers.KeysURL(m), limit)
}
