package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/sdk/gateway"
)

func TestStoppingATreeByItsIDReachesAnotherServersToken(t *testing.T) {
	t.Parallel()
	f := newEndingFixture(t, object{"token_type": "both", "alias": "sts"})
	f.trustWorld(otherIssuer)
	gate := f.addExchanger()
	for _, path := range []string{"stops", "revocations"} {
		for _, issuer := range []string{f.world.URL, otherIssuer} {
			id := path + issuer
			jwt := f.jwt(object{"iss": issuer, "aud": "sts", "jti": id})
			token, kept := gate.exchangeJWT(200, jwt), gate.exchangeJWT(200, f.jwt(object{"iss": issuer, "aud": "sts"}))
			f.Expect(200, "POST", "/admin/v1/"+path, object{"root": id})
			f.expect(gateway.Revoked, token, id)
			f.expect("", kept, "another tree")
			gate.exchangeJWT(400, jwt)
		}
		f.expect(gateway.Revoked, f.jwt(object{"jti": path + f.world.URL}), "the token itself")
	}
}

const otherIssuer = "https://other.example"

func (c *Client) exchangeJWT(status int, jwt string) string {
	c.t.Helper()
	return c.Expect(status, "POST", "/oauth2/token", agentExchangeForm(jwt, "subject_token_type", agentJWT)).Field("access_token")
}

func TestNoReceiptIsCompleteForATokenThatItsServerDoesNotKnow(t *testing.T) {
	t.Parallel()
	f := newEndingFixture(t, nil)
	token := f.opaque("abc", object{"scope": "read"})
	got := revokeAndWait(&f.Client, object{"key_manager": "world", "token": "world_ab"})
	assert.Equal(t, false, got["complete"])
	assert.Empty(t, got["ended"])
	f.expect(gateway.Revoked, f.opaque("ab", object{"scope": "read"}), "the text is revoked all the same")
	assert.Equal(t, true, revokeAndWait(&f.Client, object{"key_manager": "world", "token": token})["complete"])
}

func TestANoticeEndsItsTokenWhateverTypeItNames(t *testing.T) {
	t.Parallel()
	f := newEndingFixture(t, object{"token_type": "both", "alias": "sts"})
	server, gate := f.As("Bearer "+text(f.create("key-managers/world/notify-credential", nil), "credential")), f.addExchanger()
	for _, kind := range []string{"JWT", "Default", ""} {
		jwt, opaque := f.jwt(object{"jti": "id" + kind, "aud": "sts"}), f.opaque("a"+kind, object{"scope": "read"})
		exchanged := gate.exchangeJWT(200, jwt)
		for sent, token := range map[string]string{"id" + kind: jwt, opaque: opaque} {
			f.expect("", token, sent)
			server.Expect(200, "POST", "/internal/data/v1/notify", object{
				"type": "token_revocation", "accessToken": sent, "tokenType": kind, "expiryTime": time.Now().Add(time.Hour).UnixMilli(),
			})
			f.expect(gateway.Revoked, token, sent)
		}
		f.expect(gateway.Revoked, exchanged, "exchanged from id"+kind)
	}
	assert.NotContains(t, f.Expect(200, "GET", "/gateway/v1/revocations?since=0", nil).Body, "world_aDefault")
}
