package state

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"
)

func sampleClient() *Client {
	return &Client{
		Tenant: "default", Id: "app", Name: "Ein Käufer", AuthMethod: "client_secret_basic", Scopes: []string{"read", "write"},
		Secrets:    []*SecretHash{{Id: "s1", Hash: []byte(strings.Repeat("h", 32)), KeyVersion: 3}},
		Generation: 1 << 60, AccessTokenLifetime: -1, Disabled: true, Jwks: []byte{0xff},
	}
}

// TestARowThatCantBeDecodedIsFoundAtStart checks that the startup check detects an invalid row without
// decoding it.
func TestARowThatCantBeDecodedIsFoundAtStart(t *testing.T) {
	encoding := encode(sampleClient())
	key := []byte{tableClients}
	buf := make([]byte, 0, 512)
	checkRow := func(key, value []byte) error { _, err := appendRow(buf, key, value); return err }
	assert.NoError(t, checkRow(key, encoding), "a whole row")
	for name, raw := range map[string][]byte{
		"cut short":            encoding[:len(encoding)-1],
		"not UTF-8":            []byte(strings.Replace(string(encoding), "Käufer", "K\xffufer", 1)),
		"a length beyond it":   {0x0a, 0x7f, 'x'},
		"a field number of 0":  {0x00, 0x00},
		"an end without begin": {0x0c},
		"a cut secret":         {13<<3 | 2, 0x02, 0x0a, 0x05},
	} {
		assert.Error(t, checkRow(key, raw), "%s: taken for a client", name)
		assert.Error(t, proto.Unmarshal(raw, &Client{}), "%s: can be decoded, so the row of this test is wrong", name)
	}
	assert.Zero(t, testing.AllocsPerRun(100, func() { _ = checkRow(key, encoding) }))
}

// FuzzCheckMessage checks that a message passes the check if and only if it can be decoded.
func FuzzCheckMessage(f *testing.F) {
	f.Add(encode(sampleClient()))
	f.Add([]byte{0x80, 0xc2, 0xf2, 0xbc, 0x30, 0xb7}) // a number that is too large
	f.Add([]byte{0x08, 0x96, 0x01})                   // tenant as a number
	f.Add([]byte{0x20, 0x00, 0x22, 0x00, 0xfa, 0x3f}) // disabled, then as bytes
	f.Add([]byte{0x9b, 0x06, 0x9c, 0x06})             // a group that is not known
	f.Fuzz(func(t *testing.T, raw []byte) {
		passes, decodes := checkMessage(raw, clientFields()), proto.Unmarshal(raw, &Client{})
		assert.Equal(t, decodes == nil, passes == nil, "the check says %v, the decoder %v", passes, decodes)
	})
}
