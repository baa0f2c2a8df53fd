package server

import (
	"context"
	"net"

	"github.com/keyraft/keyraft/cluster"
)

// Hooks connects a server to a simulated network and disk (ADR 45). The zero value changes nothing.
type Hooks struct {
	// Listen opens the API port instead of TCP.
	Listen func(addr string) (net.Listener, error)
	// ConfigureNode changes the settings of the cluster node, just before the node starts.
	ConfigureNode func(*cluster.Config)
	// Probe replaces the pipe with which admission control waits for the requests that are ready to run.
	Probe func(ctx context.Context)
}

// Node returns the server's cluster node.
func (s *Server) Node() *cluster.Node { return s.node }

func (c *Config) listenAPI() (net.Listener, error) {
	if c.Hooks.Listen != nil {
		return c.Hooks.Listen(c.APIAddr)
	}
	return net.Listen("tcp", c.APIAddr)
}

func (h Hooks) changeNode(c cluster.Config) cluster.Config {
	if h.ConfigureNode != nil {
		h.ConfigureNode(&c)
	}
	return c
}
