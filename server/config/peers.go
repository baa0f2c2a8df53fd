package config

import (
	"fmt"
	"strings"
)

// RereadPeers returns the list that the configuration file holds now, if the setting peers came from that file.
// Otherwise it returns loaded. It fails if the file can no longer be read or parsed.
func (s Settings) RereadPeers(loaded []string) ([]string, error) {
	for _, setting := range s {
		if setting.Key != "peers" || setting.Origin != FromFile {
			continue
		}
		values, errs := readFile(setting.Where[:strings.LastIndexByte(setting.Where, ':')], serverSchema())
		if len(errs) > 0 {
			return nil, errs
		}
		var peers []string
		if entry, ok := values["peers"]; ok {
			peers, _ = entry.value.Interface().([]string)
		}
		return peers, nil
	}
	return loaded, nil
}

// IsFirstPeer reports whether this node is the first of its peers. Only that node may create the cluster.
func (c Config) IsFirstPeer() bool { return len(c.Peers) > 0 && c.Peers[0] == c.APIAdvertise }

// validatePeers checks the settings of nodes that form a cluster by themselves.
func (c Config) validatePeers(k *checker) {
	if len(c.Peers) == 0 {
		return
	}
	for i, peer := range c.Peers {
		if host, err := splitAddr(peer); err != nil || isUnspecified(host) {
			k.addError("peers", fmt.Sprintf("item %d, %q, is not the host:port of a node", i+1, truncateLine(peer)), "write each node's api_advertise_addr, such as node1.example.com:9443")
		}
	}
	if c.Bootstrap || c.Join != "" || c.Dev {
		k.addError("peers", "is set together with bootstrap, join or dev", "remove those, because the peers decide which node creates the cluster")
	}
	if c.JoinSecretFile == "" {
		k.addError("join_secret_file", "is missing although peers is set", "give every node a file with the same secret, such as the output of 'openssl rand -hex 32'", "peers")
	}
	if c.Seal.KeyFile == "" && c.Seal.KeyEnv == "" && len(c.Seal.KeyExec) == 0 {
		k.addError("peers", "is set without a sealing key", "give every node the same key with seal.key_file, seal.key_env or seal.key_exec, because peers recognize each other by it")
	}
	if c.NonVoter && c.IsFirstPeer() {
		k.addError("non_voter", "is on at the first peer", "the first node of a cluster must be a voter: put another node first", "peers")
	}
}
