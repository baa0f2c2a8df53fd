// Package gossip lets a gateway join the cluster's gossip pool, where it hears of new events and of more nodes. It is
// optional: a gateway that only polls gets the same revocations, and does not link memberlist.
//
// Gossip is never trusted. A message can trigger a poll, but only a node's response changes what the gateway accepts.
package gossip

import (
	"github.com/keyraft/keyraft/internal/gateway/gossip"
	"github.com/keyraft/keyraft/sdk/gateway"
)

// Config configures a gateway's membership in the pool.
type Config struct {
	BindAddr      string   // host:port; port 0 picks one
	AdvertiseAddr string   // address that other members dial; default BindAddr
	Key           []byte   // 32 bytes, handed out with the credential
	Join          []string // host:port of members; if empty, obtained from the nodes
}

// New returns the value for [gateway.Config.Gossip], or an error if the key has the wrong length. The port is opened
// when the gateway runs. If that fails, the gateway logs a warning, keeps polling and tries again.
func New(cfg Config) (*gateway.Gossip, error) { return gossip.New(gossip.Config(cfg)) }
