package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// TestRevocationFollowsExchangeChain revokes a part of the chain a, b, c, d, in which b presents an actor
// token. The token of a must stay valid, and nodes and gateways must reject the others.
func TestRevocationFollowsExchangeChain(t *testing.T) {
	t.Parallel()

	const exchange = "urn:ietf:params:oauth:grant-type:token-exchange"
	const access = "urn:ietf:params:oauth:token-type:access_token"
	b := newGatewayFixture(t)
	e := &grantsFixture{fixture: b.fixture}

	for i, tt := range []struct {
		method, path, body string
		status             int
	}{
		{"POST", "revocations", `{"token":"$token"}`, 200},
		{"POST", "revocations", `{"client_id":"$b"}`, 200},
		{"POST", "revocations", `{"application":"$b"}`, 200},
		{"PATCH", "clients/$b", `{"enabled":false}`, 200},
		{"DELETE", "clients/$b", "", 204},
		{"POST", "revocations", `{"token":"$actorToken"}`, 200},
		{"POST", "revocations", `{"subject":"$actor"}`, 200},
		{"DELETE", "clients/$actor", "", 204},
	} {
		for _, format := range []string{"jwt", "opaque"} {
			prefix := fmt.Sprint(format, i)
			issue := func(name string, form ...string) string {
				id := prefix + name
				secret := b.create("clients", map[string]any{
					"client_id": id, "application": id, "scope": "read", "access_token_format": format,
					"grant_types": []string{"client_credentials", exchange}, "token_exchange_subjects": []string{b.issuer},
				})["client_secret"].(string)
				token := b.AsClient(id, secret).Await(200, "POST", "/oauth2/token", newForm(form...)).Field("access_token")
				b.awaitReason("", core.Request{Token: token})
				return token
			}
			derive := func(name, from string, form ...string) string {
				return issue(name, append(form, "grant_type", exchange, "subject_token", from, "subject_token_type", access)...)
			}

			root := issue("a", "grant_type", "client_credentials")
			actor := issue("actor", "grant_type", "client_credentials")
			second := derive("b", root, "actor_token", actor, "actor_token_type", access)
			third := derive("c", second)
			fourth := derive("d", third)

			fill := strings.NewReplacer("$token", second, "$actorToken", actor, "$", prefix).Replace
			b.Await(tt.status, tt.method, "/admin/v1/"+fill(tt.path), fill(tt.body))

			for n, token := range []string{second, third, fourth} {
				if e.isActive(token) {
					t.Errorf("%s, %v: the token of exchange %d is still active", format, tt, n+1)
					continue
				}
				b.awaitReason(core.Revoked, core.Request{Token: token})
			}

			assert.True(t, e.isActive(root), "%s, %v: the original token was revoked", format, tt)
			assert.Empty(t, b.reason(core.Request{Token: root}), "%s, %v: the original token was revoked", format, tt)
		}
	}
}
