// Package testserver gives the tests of a service its real neighbours, wired as in a running node.
package testserver

import (
	"cmp"

	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/testkey"
)

type (
	// Config selects the clock, the network and the limits of the services.
	Config = server.Config
	// Services holds the services of one node.
	Services = server.Services
)

// Assemble builds the services on node, which is usually a testnode.Node. It opens no port. Unless cfg says
// otherwise, the services use the cheap keys and password hashes of package testkey.
func Assemble(node server.Node, cfg Config) (*Services, error) {
	cfg.PasswordCost = cmp.Or(cfg.PasswordCost, testkey.PasswordCost)
	if cfg.RSAKeys == nil {
		cfg.RSAKeys = testkey.GenerateRSA
	}
	return server.Assemble(node, cfg)
}
