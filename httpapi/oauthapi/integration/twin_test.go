package integration

import (
	"crypto/elliptic"
	"encoding/base64"
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// negateSignatureS turns the (r, s) of an ES256 token into (r, n−s), which verifies as well.
func negateSignatureS(t *testing.T, token string) string {
	t.Helper()
	dot := strings.LastIndex(token, ".")
	sig, err := base64.RawURLEncoding.DecodeString(token[dot+1:])
	require.NoError(t, err)
	require.Len(t, sig, 64)
	s := new(big.Int).SetBytes(sig[32:])
	s.Sub(elliptic.P256().Params().N, s).FillBytes(sig[32:])
	return token[:dot+1] + base64.RawURLEncoding.EncodeToString(sig)
}

func addTenant(t *testing.T, n *node, id string) {
	t.Helper()
	n.must(t, &command.PutTenant{Tenant: &state.Tenant{Id: id}})
}
