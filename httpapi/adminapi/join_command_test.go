package adminapi

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestJoinCommandNamesTLS checks that the command of a member with TLS never lets the new node try plain HTTP. An
// attacker could answer that request, and the new node would then serve plain HTTP on the network.
func TestJoinCommandNamesTLS(t *testing.T) {
	t.Parallel()
	const cluster = "10.0.0.1:9764"
	for want, setup := range map[string]NodeSetup{
		"keyraft server --join n1:9443 --join-token T":                         {ClusterAddr: cluster},
		"keyraft server --join https://n1:9443 --join-token T":                 {ClusterAddr: cluster, TLS: true},
		"keyraft server --join https://n1:9443 --join-token T --dev --dev-tls": {ClusterAddr: cluster, Dev: true, DevTLS: true},
	} {
		assert.Equal(t, want, setup.formatCommand("n1:9443", "T", "", false))
	}
}
