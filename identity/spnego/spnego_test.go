package spnego_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/spnego"
)

// ntlmInit is a NegTokenInit that offers NTLM with the message "hi".
const ntlmInit = "\x60\x22\x06\x06\x2b\x06\x01\x05\x05\x02\xa0\x18\x30\x16\xa0\x0e\x30\x0c\x06\x0a\x2b\x06\x01\x04\x01\x82\x37\x02\x02\x0a" +
	"\xa2\x04\x04\x02hi"

func TestInitNamesTheFirstChoice(t *testing.T) {
	mechanism, message := spnego.ReadInit([]byte(ntlmInit))
	assert.Equal(t, spnego.NTLM, mechanism)
	assert.Equal(t, "hi", string(message))
	for _, token := range []string{"", ntlmInit + "x", ntlmInit[:len(ntlmInit)-1]} {
		_, message = spnego.ReadInit([]byte(token))
		assert.Nil(t, message)
	}
}

// FuzzTokens checks that no token causes a panic, and that any message survives its wrappers.
func FuzzTokens(f *testing.F) {
	f.Add([]byte(ntlmInit))
	f.Add([]byte("\xa1\x08\x30\x06\xa2\x04\x04\x02hi"))
	f.Fuzz(func(t *testing.T, data []byte) {
		spnego.ReadInit(data)
		spnego.ReadResponse(data)
		response, err := spnego.WriteResponse(spnego.Incomplete, spnego.NTLM, data)
		require.NoError(t, err)
		assert.Equal(t, string(data), string(spnego.ReadResponse(response)))
		token, err := spnego.WriteToken(spnego.Kerberos, data)
		require.NoError(t, err)
		_, payload := spnego.ReadToken(token)
		assert.Equal(t, string(data), string(payload))
	})
}
