package gossip

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/net/member"
)

// The tests of package gateway run this package against a real pool.

func TestNewRefusesShortKey(t *testing.T) {
	_, err := New(Config{Key: make([]byte, 16)})
	assert.ErrorContains(t, err, "it must have 32")
}

func TestOnlyNodesWithAnAddressAreReported(t *testing.T) {
	got := nodeAddrs([]member.Info{
		{ID: "n1", Kind: member.KindNode, APIAddr: "127.0.0.1:9"},
		{ID: "g1", Kind: member.KindGateway, APIAddr: "127.0.0.1:10"},
		{ID: "n2", Kind: member.KindNode},
	})
	assert.Equal(t, []string{"127.0.0.1:9"}, got)
}
