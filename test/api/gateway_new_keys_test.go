package api

import (
	"context"
	"encoding/pem"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestAGatewayFetchesAKeyThatWasReplacedUnderItsKid(t *testing.T) {
	t.Parallel()
	for name, kid := range map[string]string{"the same kid": "k1", "no kid": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, bank := newGatewayFixture(t), testpeer.NewIssuer(t, "bank", "bank_.+")
			bank.DropKey("k1")
			bank.AddKey(kid)
			b.create("key-managers", bank.KeyManager(object{"order": 9, "kind": "reference", "value": "bank_"}))
			old := core.Request{Token: bank.Token(kid, nil)}
			b.awaitReason("", old)

			bank.AddKey(kid)
			b.awaitReason("", core.Request{Token: bank.Token(kid, nil)})

			before := bank.KeyFetchCount()
			for range 50 {
				b.awaitReason(core.BadSignature, old)
			}
			assert.LessOrEqual(t, bank.KeyFetchCount()-before, int64(2), "failed signatures must not flood the key manager")
		})
	}
}

func TestAGatewayReadsItsCAsAgain(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	to, err := url.Parse(s.node.URL)
	require.NoError(t, err)
	node := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(to))
	defer node.Close()

	credential, cas := filepath.Join(t.TempDir(), "credential"), newTestCA(t).writeCAFile()
	require.NoError(t, os.WriteFile(credential, []byte(s.create("gateways", object{"name": "edge"})["credential"].(string)), 0o600))
	g, err := gatewayserver.NewValidator(config.Gateway{
		Nodes: []string{node.URL}, CACert: cas, CredentialFile: credential, FailMode: "closed",
		MaxStaleness: 10 * time.Second, DecisionCache: 1 << 20, ForeignTTL: time.Second,
	}, nil)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	testwait.Until(t, "the refusal of the node's certificate", func() bool { return strings.Contains(g.Status().Problem, "unknown authority") })

	require.NoError(t, os.WriteFile(cas, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600))
	testwait.Until(t, "the gateway trusts the node", func() bool { return g.IsFresh() })
}
