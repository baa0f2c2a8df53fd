// Package testserver gives the tests of a service its real neighbours, wired as in a running node.
package testserver

import "github.com/keyraft/keyraft/server"

type (
	// Config selects the clock, the network and the limits of the services.
	Config = server.Config
	// Services holds the services of one node.
	Services = server.Services
)

// Assemble builds the services on node, which is usually a testnode.Node. It opens no port.
func Assemble(node server.Node, cfg Config) (*Services, error) { return server.Assemble(node, cfg) }
