package server

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/keyraft/keyraft/httpapi/adminapi"
)

// describeSetup returns what the admin API needs to write a join command for this node's cluster.
func (s *Server) describeSetup() adminapi.NodeSetup {
	return adminapi.NodeSetup{
		ClusterAddr: s.node.ClusterAddr(), Dev: s.cfg.Dev, DevTLS: s.cfg.DevTLS, TLS: s.cfg.TLS.IsEnabled(),
		OwnSealKey: s.cfg.Seal.KeyFile != "" || s.cfg.Seal.KeyEnv != "" || len(s.cfg.Seal.KeyExec) > 0,
	}
}

// chooseAddrs replaces the default listen addresses, which are on loopback, if the cluster is on the network.
// A joining node takes the IP address by which it reaches the member. Later starts reuse that
// choice. Addresses that the operator has set never change. fresh tells whether the data folder is empty.
func (s *Server) chooseAddrs(ctx context.Context, fresh bool) error {
	if fresh {
		s.addrs.Host = ""
		s.addrs.APIOnHost = false
	}
	if fresh && s.cfg.Join != "" {
		member, err := checkJoin(ctx, &s.cfg.Config)
		if err != nil {
			return err
		}
		if err := s.chooseHost(ctx, member); err != nil {
			return err
		}
	}

	if s.addrs.Host == "" {
		return nil
	}
	if s.moveToHost("cluster", &s.cfg.ClusterAddr, &s.cfg.ClusterAdvertise) {
		s.log.Info("no cluster_addr is set, so this node uses the address by which it joined the cluster", "cluster_addr", s.cfg.ClusterAddr)
	}
	if s.moveToHost("gossip", &s.cfg.GossipAddr, &s.cfg.GossipAdvertise) {
		s.moveToHost("gateway_gossip", &s.cfg.GatewayGossipAddr, &s.cfg.GatewayGossipAdvertise)
	}

	// The API leaves loopback without TLS only if the member's API has done the same.
	if s.addrs.APIOnHost || s.cfg.DevTLS || s.cfg.TLS.IsEnabled() {
		s.moveToHost("api", &s.cfg.APIAddr, &s.cfg.APIAdvertise)
	} else if s.cfg.isDefault("api_addr") {
		s.log.Warn("the API has no TLS certificate, so only this machine can reach it; set tls.cert_file and tls.key_file, or set api_addr", "api_addr", s.cfg.APIAddr)
	}
	return nil
}

// chooseHost records the IP address by which this machine reaches the member. It records none if the member
// is on loopback, or if the operator has set the cluster address.
func (s *Server) chooseHost(ctx context.Context, member foundMember) error {
	if s.cfg.Hooks.Listen != nil || !s.cfg.isDefault("cluster_addr", "cluster_advertise_addr") {
		return nil
	}
	if s.addrs.Host = findSourceIP(ctx, member.clusterAddr); s.addrs.Host == "" {
		return nil
	}
	s.addrs.APIOnHost = member.plainAPI != "" && findSourceIP(ctx, member.plainAPI) != ""
	return s.saveAddrs() // a start that is interrupted after the join needs the same address
}

// moveToHost moves the listen address NAME_addr and its advertised address to the chosen host. It reports
// whether it has done so. It keeps both addresses if the operator has set one of them.
func (s *Server) moveToHost(name string, listen, advertise *string) bool {
	_, port, err := net.SplitHostPort(*listen)
	if err != nil || !s.cfg.isDefault(name+"_addr", name+"_advertise_addr") {
		return false
	}
	*listen = net.JoinHostPort(s.addrs.Host, port)
	*advertise = *listen
	return true
}

// isDefault reports whether all these settings are known to have their default values.
func (c *Config) isDefault(keys ...string) bool {
	for _, key := range keys {
		if c.Origins == nil || c.Origins.IsSet(key) {
			return false
		}
	}
	return true
}

// findSourceIP returns the IP address from which this machine would connect to addr. It returns "" for
// loopback, and if there is no route. It sends no packet to addr.
func findSourceIP(ctx context.Context, addr string) string {
	conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "udp", addr)
	if err != nil {
		return ""
	}
	defer func() { _ = conn.Close() }()
	local, err := netip.ParseAddrPort(conn.LocalAddr().String())
	if err != nil || local.Addr().IsLoopback() || local.Addr().Zone() != "" {
		return ""
	}
	return local.Addr().String()
}

// isEveryInterface reports whether a listen address with this host accepts connections on all interfaces.
func isEveryInterface(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || err == nil && ip.IsUnspecified()
}
