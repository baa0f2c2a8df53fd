package adminapi

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
)

// NodeSetup holds the settings of this node that a joining node must match.
type NodeSetup struct {
	ClusterAddr string // the advertised address of the cluster port
	Dev, DevTLS bool
	TLS         bool // the API has a certificate from the operator
	OwnSealKey  bool // the operator supplies the sealing key, so the cluster does not hand it out
}

// isLocal reports whether only this machine can reach the node's cluster port.
func (s *NodeSetup) isLocal() bool {
	host, _, _ := net.SplitHostPort(s.ClusterAddr)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// formatCommand returns the command that starts a new node. apiAddr is this node's advertised API address, and
// nodeID may be empty.
func (s *NodeSetup) formatCommand(apiAddr, token, nodeID string, nonVoter bool) string {
	if host, port, err := net.SplitHostPort(apiAddr); err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) { // only with --dev
		host, _, _ = net.SplitHostPort(s.ClusterAddr)
		apiAddr = net.JoinHostPort(host, port)
	}
	if s.TLS || s.DevTLS { // without a scheme, the new node would try plain HTTP first, and copy it if anybody answered
		apiAddr = "https://" + apiAddr
	}

	command := "keyraft server --join " + apiAddr + " --join-token " + token
	if nodeID != "" {
		command += " --node-id " + nodeID
	}
	if nonVoter {
		command += " --non-voter"
	}
	if s.Dev {
		command += " --dev"
	}
	if s.DevTLS {
		command += " --dev-tls"
	}
	if !s.isLocal() {
		return command
	}

	// The new node shares this machine, where the default folder and ports are taken.
	sum := sha256.Sum256([]byte(token))
	command += " --data-dir keyraft-data-" + cmp.Or(nodeID, fmt.Sprintf("%x", sum[:3])) + " --api-addr 127.0.0.1:0"
	if !s.Dev { // with --dev, these ports are free ports by default
		command += " --cluster-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0"
	}
	return command
}

// listWarnings returns what the operator must know or add before running the join command.
func (s *NodeSetup) listWarnings() (warnings []string) {
	if s.isLocal() {
		warnings = append(warnings, fmt.Sprintf("this command works only on the machine of this node, because its cluster address is %s; to add another machine, restart this node with --api-addr IP:9763 --cluster-addr IP:9764 --gossip-addr IP:9765, where IP is its address on the network, and create a new command", s.ClusterAddr))
	}
	if s.OwnSealKey {
		warnings = append(warnings, "the new node needs the cluster's sealing key: copy the key to its machine, and add --seal-key-file FILE")
	}
	if s.TLS {
		warnings = append(warnings, "the new node needs a TLS certificate to serve other machines: add --tls-cert-file FILE --tls-key-file FILE")
	}
	return warnings
}
