package api

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testproof"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const defaultTenant = "/admin/v1/tenants/default"

// switchOver is a node with a gateway that honors the tokens of the server that had its issuer before.
type switchOver struct {
	*gatewayFixture
	key *testproof.Key
	api *Client
}

func newSwitchOver(t *testing.T) *switchOver {
	s := &switchOver{gatewayFixture: newGatewayFixture(t), key: testproof.New(t)}
	s.api = s.createMachine("api", object{"introspection": "any"})
	s.createMachine("shop", object{"scope": "read"})
	s.expectActive(false, s.formerToken(nil))
	s.setFormerKeys(time.Now().Add(time.Hour))
	return s
}

func (s *switchOver) setFormerKeys(until time.Time) {
	s.Expect(200, "PATCH", defaultTenant, object{"former_keys": json.RawMessage(s.key.JWKS(s.t, "k1")), "former_keys_until": until.Unix()})
}

// formerToken returns a token of alice with the claims of WSO2 Identity Server.
func (s *switchOver) formerToken(changes object) string {
	claims := object{
		"iss": s.issuer, "sub": "alice@carbon.super", "aut": "APPLICATION_USER", "azp": "shop", "aud": "shop", "scope": "read",
		"iat": time.Now().Unix() - 60,
	}
	return signAsOthersDo(s.t, s.key, testproof.WithChanges(claims, changes))
}

// expectActive asks a node at once, and waits for the gateway.
func (s *switchOver) expectActive(want bool, token string) {
	s.t.Helper()
	assert.Equal(s.t, want, s.api.Expect(200, "POST", "/oauth2/introspect", "token="+token).JSON["active"])
	if !testwait.Poll(func() bool { return (s.reason(core.Request{Token: token}) == "") == want }) {
		s.t.Fatalf("the gateway says %q", s.reason(core.Request{Token: token}))
	}
}

func TestRevocationsReachAFormerServersTokens(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]any{"token": nil, "client_id": "shop", "subject": "alice", "all": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSwitchOver(t)
			token, unseen := s.formerToken(nil), s.formerToken(nil)
			other := s.formerToken(object{"sub": "admin", "aut": "APPLICATION", "azp": "web", "aud": "web"})
			s.expectActive(true, token)
			s.expectActive(true, other)
			if target == nil {
				target = token
			}
			receipt := s.Expect(200, "POST", "/admin/v1/revocations?wait=gateways&timeout=30s", object{name: target})
			assert.Equal(t, true, receipt.JSON["complete"], receipt.Body)
			assert.NotEmpty(t, s.reason(core.Request{Token: token}), "the receipt is not true")
			s.expectActive(false, token)
			s.expectActive(name == "token", unseen)
			s.expectActive(name != "all", other)
			s.setFormerKeys(time.Now().Add(24 * time.Hour))
			s.expectActive(false, token)
		})
	}
}

func TestAFormerServersTokensEndWithTheirKeyUserOrClient(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*switchOver){
		"key":    func(s *switchOver) { s.Expect(200, "PATCH", defaultTenant, `{"former_keys":null}`) },
		"user":   func(s *switchOver) { s.Expect(204, "DELETE", "/admin/v1/users/"+s.userID("alice"), nil) },
		"client": func(s *switchOver) { s.Expect(204, "DELETE", "/admin/v1/clients/shop", nil) },
		"name":   func(s *switchOver) { s.patchUser("alice", object{"username": "alicia"}) },
		"only_roles": func(s *switchOver) {
			s.register("roles", "buyer")
			s.patch("clients/shop", 200, `{"only_roles":["buyer"]}`)
		},
		"date": func(s *switchOver) {
			until := time.Now().Add(5 * time.Second)
			s.setFormerKeys(until)
			testwait.Until(s.t, "the date", func() bool { return time.Since(until) > time.Second })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSwitchOver(t)
			token := s.formerToken(nil)
			s.expectActive(true, token)
			end(s)
			s.expectActive(false, token)
		})
	}
}

func TestAFormerKeyOpensNothingElse(t *testing.T) {
	t.Parallel()
	s := newSwitchOver(t)
	s.createAcme()
	s.expectActive(true, s.formerToken(nil))
	for _, changes := range []object{
		{"azp": "nobody", "aud": "nobody"}, {"exp": time.Now().Unix() - 600}, {"iss": s.issuer + "/t/acme"},
		{"scope": nil, "aut": nil, "at_hash": "x", "nonce": "n"},
	} {
		s.expectActive(false, s.formerToken(changes))
	}
	s.As("Bearer "+s.formerToken(object{"scope": "keyraft:admin", "aud": s.issuer})).Expect(401, "GET", "/admin/v1/clients", nil)
	assert.Contains(t, s.Expect(200, "GET", "/oauth2/jwks", nil).Body, `"kid":"k1"`)
	for _, bad := range []string{
		`{"former_keys":"junk"}`, `{"former_keys_until":1}`, `{"former_keys_until":null}`, `{"former_keys_until":"2999-01-01"}`,
	} {
		s.Expect(400, "PATCH", defaultTenant, bad)
	}
}

func TestAFormerTokenHasOnlyTheScopesThatItsUsersRolesGive(t *testing.T) {
	t.Parallel()
	s := &switchOver{gatewayFixture: newGatewayFixture(t), key: testproof.New(t)}
	s.api = s.createMachine("api", object{"introspection": "any"})
	s.createMachine("shop", object{"scope": "read"})
	s.register("roles", "payer")
	s.create("scopes", object{"name": "pay", "roles": []string{"payer"}})
	s.setFormerKeys(time.Now().Add(time.Hour))
	form := "token=" + s.formerToken(object{"scope": "read pay"})
	assert.Equal(t, "read", s.api.Expect(200, "POST", "/oauth2/introspect", form).Field("scope"))
	s.patchUser("alice", object{"roles": []string{"payer"}})
	assert.Equal(t, "read pay", s.api.Expect(200, "POST", "/oauth2/introspect", form).Field("scope"))
}

func TestAFormerTokenOutlivesAnEarlierEndOfItsClientsTokens(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*switchOver){
		"revocation": func(s *switchOver) { s.Expect(200, "POST", "/admin/v1/revocations", object{"all": true}) },
		"restore":    func(s *switchOver) { s.restoreBackup(s.takeBackup(), "") },
		"new client": func(s *switchOver) {
			s.Expect(204, "DELETE", "/admin/v1/clients/shop", nil)
			s.createMachine("shop", object{"scope": "read"})
		},
		"new client and restore": func(s *switchOver) {
			s.Expect(204, "DELETE", "/admin/v1/clients/shop", nil)
			s.createMachine("shop", object{"scope": "read"})
			s.restoreBackup(s.takeBackup(), "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &switchOver{gatewayFixture: newGatewayFixture(t), key: testproof.New(t)}
			s.api = s.createMachine("api", object{"introspection": "any"})
			s.createMachine("shop", object{"scope": "read"})
			older := s.formerToken(nil)
			end(s)
			s.Expect(200, "POST", "/admin/v1/revocations?force=true", object{"subject": "gone"})
			s.setFormerKeys(time.Now().Add(time.Hour))

			later := time.Now().Unix() + 2
			token := s.formerToken(object{"iat": later})
			s.expectActive(true, token)
			s.expectActive(false, older)
			s.expectActive(false, s.formerToken(object{"iat": later, "sub": "gone"}))

			s.Expect(200, "POST", "/admin/v1/revocations", object{"client_id": "shop"})
			s.expectActive(false, token)

			other := s.formerToken(object{"iat": later, "azp": "web", "aud": "web"})
			s.expectActive(true, other)
			s.Expect(200, "POST", "/admin/v1/revocations", object{"all": true})
			s.expectActive(false, other)
		})
	}
}
