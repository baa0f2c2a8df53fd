package server

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/keyraft/keyraft/tokens"
)

// printReady prints the JSON line that announces the node's readiness and, with --dev, usage instructions.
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
	if s.creds.AdminToken != "" && (s.cfg.Dev || s.cfg.AdminTokenFile == "" || s.adminTokenUnshown) {
		line["admin_token"] = s.creds.AdminToken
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
	if _, err := s.cfg.Stdout.Write(append(raw, '\n')); err != nil {
		return fmt.Errorf("print the ready line: %w", err)
	}
	if s.adminTokenUnshown {
		if err := os.Remove(filepath.Join(s.cfg.Data, adminFile)); err != nil {
			return fmt.Errorf("remove the saved admin token: %w", err)
		}
	}
	if s.cfg.Dev {
		s.printHelp()
	}
	return nil
}
