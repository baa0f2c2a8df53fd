package upgrade

import (
	"crypto/x509"
	"encoding/pem"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testkey"
)

// fillFormerDefaults notes the calls that pass because of a default of feature level 1. A record keeps its meaning, so they
// must go on passing after the level has risen.
func (f *filler) fillFormerDefaults() {
	outsider := f.addKeyManager("partner")
	if f.readLevel() > 1 {
		return
	}

	item := "/" + f.named("wiki") + "/items/7"
	f.noteCall(true, call{Caller: "a client of another server", Bearer: outsider, Method: "GET", Path: item})
	f.noteCall(false, call{Caller: "a client of another server", Bearer: outsider, Method: "GET", Path: "/" + f.named("stock") + "/items/7"})
	f.noteCall(true, call{
		Caller: "a browser", Method: "OPTIONS", Path: item,
		Header: []string{"Origin", "https://app.example", "Access-Control-Request-Method", "GET"},
	})
}

// noteLaterKeyManager adds a key manager, and returns a call by one of its clients at the open API of c. That API has never named it.
func (s *site) noteLaterKeyManager(c contents) call {
	f := &filler{site: s, contents: contents{Name: c.Name, Records: map[string]object{}}}
	return call{
		Caller: "a client of a later server", Bearer: f.addKeyManager("later"), Method: "GET", Path: "/" + f.named("wiki") + "/items/7",
		Answer: "403 not_subscribed",
	}
}

// addKeyManager registers another server by its public key, and returns a token of one of its clients.
func (f *filler) addKeyManager(name string) string {
	key, err := testkey.GenerateRSA(2048)
	require.NoError(f.t, err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	require.NoError(f.t, err)
	at := "https://" + f.Name + ".example/" + name
	f.add("/admin/v1/key-managers", "name", object{
		"name": f.named(name), "type": "oidc", "issuer": at,
		"certificates": object{"kind": "pem", "value": string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}))},
	})

	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: key}, (&jose.SignerOptions{}).WithType("at+jwt"))
	require.NoError(f.t, err)
	token, err := jwt.Signed(signer).Claims(object{
		"iss": at, "sub": "theirs", "client_id": "theirs", "azp": "theirs", "scope": f.named("look"),
		"iat": f.now().Unix(), "exp": f.now().Add(time.Hour).Unix(),
	}).Serialize()
	require.NoError(f.t, err)
	return token
}
