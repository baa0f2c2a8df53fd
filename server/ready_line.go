package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tokens"
)

// printReady announces that the node serves. A terminal gets the welcome lines. Any other standard output gets
// one line of JSON; with --dev, the welcome lines then go to standard error.
func (s *Server) printReady() error {
	issuer, err := s.services.SigningKeys.Issuer(s.node.LocalView(), tokens.DefaultTenant)
	if err != nil {
		return err
	}

	line := map[string]any{
		"msg": "ready", "issuer": issuer, "url": s.url, "api_addr": s.apiAddr(), "cluster_addr": s.node.ClusterAddr(),
		"gossip_addr": s.addrs.GossipAddr, "gateway_gossip_addr": s.addrs.GatewayGossip,
		"node_id": s.node.ID(), "cluster_id": s.node.ClusterID(), "data_dir": s.cfg.Data,
	}
	if s.cfg.DevTLS {
		line["cacert"] = filepath.Join(s.cfg.Data, devCertFile) // for KEYRAFT_CACERT
	}
	if s.ops != nil {
		line["ops_addr"] = s.ops.Addr().String()
	}

	showsToken := s.cfg.Dev || s.cfg.AdminTokenFile == "" || s.adminTokenUnshown
	switch {
	case s.creds.AdminToken == "" || !showsToken:
	case s.cfg.Dev || s.cfg.Terminal:
		line["admin_token"] = s.creds.AdminToken
	default: // the output of a service goes into a log, which many can read
		file := filepath.Join(s.cfg.Data, shownAdminFile)
		if err := storage.WriteFile(file, []byte(s.creds.AdminToken+"\n")); err != nil {
			return fmt.Errorf("save the first admin token: %w", err)
		}
		line["admin_token_file"] = file
	}
	if s.cfg.Dev {
		for name, value := range map[string]string{
			"client_id": s.creds.ClientID, "client_secret": s.creds.ClientSecret,
			"gateway_credential": s.creds.GatewayCredential, "gossip_key": s.creds.GossipKey,
		} {
			if value != "" {
				line[name] = value
			}
		}
	}

	raw, err := json.Marshal(line)
	if err != nil {
		return err
	}
	token, _ := line["admin_token"].(string)
	welcome := "\n" + s.formatWelcome(issuer, token) + "\n"
	out := append(raw, '\n')
	if s.cfg.Terminal {
		out = []byte(welcome)
	}

	defer s.cfg.heldLog.release()
	if _, err := s.cfg.Stdout.Write(out); err != nil {
		return fmt.Errorf("print the ready line: %w", err)
	}

	if s.adminTokenUnshown {
		if err := os.Remove(filepath.Join(s.cfg.Data, adminFile)); err != nil {
			return fmt.Errorf("remove the saved admin token: %w", err)
		}
	}
	if s.cfg.Dev && !s.cfg.Terminal {
		_, _ = fmt.Fprint(s.cfg.Stderr, welcome) // nowhere left to report a failing standard error
	}
	return nil
}
