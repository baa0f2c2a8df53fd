package saml

import (
	"crypto/rand"
	"crypto/rsa"
	"testing"

	"github.com/beevik/etree"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALogoutRequestMayHaveAnEncryptedID(t *testing.T) {
	t.Parallel()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	id := etree.NewElement("saml:NameID")
	id.SetText("ada")
	sealed, err := encryptAssertion(id, &key.PublicKey)
	require.NoError(t, err)
	sealed.Tag = "EncryptedID"
	text, err := write(sealed)
	require.NoError(t, err)
	r, err := ReadRequest([]byte(`<samlp:LogoutRequest xmlns:samlp="` + nsProtocol + `" xmlns:saml="` + nsAssertion +
		`" ID="_1" Version="2.0"><saml:Issuer>corp</saml:Issuer>` + string(text) + `</samlp:LogoutRequest>`))
	require.NoError(t, err)
	assert.Error(t, r.DecryptSubject(&Decrypter{}))
	assert.NoError(t, r.DecryptSubject(&Decrypter{Keys: []*rsa.PrivateKey{key}}))
	assert.Equal(t, "ada", r.Subject.Value)
}
