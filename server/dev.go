package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/tokens"
)

// prepareDev gives a development node what it offers at its start. It does nothing at any other node.
func (s *Server) prepareDev(ctx context.Context) error {
	if s.cfg.Dev && s.creds.AdminToken != "" && !s.node.IsStranded() {
		if err := s.seedDev(ctx); err != nil {
			return err
		}
	}
	return s.runSeed(ctx)
}

// seedDev creates the demo client and gateway credential for --dev, unless they exist.
func (s *Server) seedDev(ctx context.Context) error {
	if s.creds.ClientID == "" || s.creds.ClientSecret == "" {
		id, secret, err := s.demoClient(ctx)
		if err != nil {
			return fmt.Errorf("create the demo client: %w", err)
		}
		s.creds.ClientID = id
		s.creds.ClientSecret = secret
		if err := s.saveDev(); err != nil {
			return err
		}
	}
	if s.creds.GatewayCredential == "" {
		if err := s.demoGateway(ctx, &s.creds); err != nil {
			return fmt.Errorf("create the gateway's credential: %w", err)
		}
		return s.saveDev()
	}
	return nil
}

// DevAccess says how to reach the admin API of a development node.
type DevAccess struct {
	URL, AdminToken string
	CACert          string // the path of the certificate; "" without TLS
}

// runSeed calls Config.Seed. Until that has ended, /readyz fails.
func (s *Server) runSeed(ctx context.Context) error {
	if s.cfg.Seed == nil {
		return nil
	}
	if s.creds.AdminToken == "" {
		return config.NewError("apply", "needs a data folder that --dev has created", "name an empty folder with --data-dir")
	}

	at := DevAccess{URL: s.dialableURL(), AdminToken: s.creds.AdminToken, CACert: s.cfg.TLS.CertFile}
	if s.cfg.DevTLS {
		at.CACert = filepath.Join(s.cfg.Data, devCertFile)
	}
	if err := s.cfg.Seed(ctx, at); err != nil {
		return err
	}
	s.isSeeded.Store(true)
	return nil
}

func (s *Server) saveDev() error { return writeJSON(filepath.Join(s.cfg.Data, devFile), s.creds) }

// demoClient creates the client for --dev, and its scopes. If the client already exists, it gets a new secret.
func (s *Server) demoClient(ctx context.Context) (id, secret string, err error) {
	v, err := s.services.View(ctx, state.Linearizable)
	if err != nil {
		return "", "", err
	}
	for _, name := range []string{"read", "write"} {
		result, err := s.services.Propose(ctx, &command.PutScope{Scope: &state.Scope{Tenant: tokens.DefaultTenant, Name: name}})
		if err := errors.Join(err, result.Err()); err != nil && !errors.Is(err, command.Exists) {
			return "", "", err
		}
	}
	client, err := s.services.Clients.Create(ctx, v, tokens.DefaultTenant, &clients.Registration{
		ClientID: "demo", ClientName: "Demo client of --dev", Scope: "read write",
	})
	if errors.Is(err, command.Exists) {
		client, err = s.services.Clients.RotateSecret(ctx, v, tokens.DefaultTenant, "demo", clients.UntilNext, 0)
	}
	if err != nil {
		return "", "", err
	}
	return "demo", client.Secret(), nil
}

// demoGateway registers the gateway for --dev and stores its credential in creds.
func (s *Server) demoGateway(ctx context.Context, creds *credentials) error {
	v, err := s.services.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	key, err := s.services.ClusterKeys.NewestKey(v, tokens.KeyHash)
	if err != nil {
		return err
	}
	secret := seal.NewSecret().Reveal()
	hash := seal.Hash(key, []byte(secret))
	result, err := s.services.Propose(ctx, &command.PutGateway{Gateway: &state.Gateway{
		Id: state.DevGateway, Name: "gateway of --dev", Credential: hash[:], CreatedAt: time.Now().UnixMilli(),
	}})
	if err := errors.Join(err, result.Err()); err != nil {
		return err
	}
	gossip, err := s.node.GatewayGossipKey()
	if err != nil {
		return err
	}
	creds.GatewayID = state.DevGateway
	creds.GatewayCredential = secret
	creds.GossipKey = base64.StdEncoding.EncodeToString(gossip)
	return nil
}
