package api

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/keymanagers/check"
	"github.com/keyraft/keyraft/keymanagers/contract"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// tokenShape is a JWT's payload, the introspection response, or both. ISS, IAT and EXP stand for the values of a new token.
type tokenShape struct{ jwt, answer string }

// shapeServer has no registration. It gives any client a token of the shape machine, whatever it asks for.
type shapeServer struct {
	URL     string
	key     ed25519.PrivateKey
	answers sync.Map // by token
}

func startShapeServer(t *testing.T, machine tokenShape) *shapeServer {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	s := &shapeServer{key: key}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = object{"active": false}
		switch r.URL.Path {
		case "/jwks":
			answer = object{"keys": []object{{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": base64.RawURLEncoding.EncodeToString(public)}}}
		case "/token":
			if _, secret, _ := r.BasicAuth(); secret != "secret" {
				contract.WriteError(w, http.StatusUnauthorized, "invalid_client", "")
				return
			}
			if machine == (tokenShape{}) {
				contract.WriteError(w, http.StatusBadRequest, "unauthorized_client", "")
				return
			}
			answer = object{"access_token": s.mint(machine), "token_type": "Bearer", "expires_in": 599, "scope": r.FormValue("scope")}
		case "/introspect":
			if found, ok := s.answers.Load(r.FormValue("token")); ok {
				answer = found
			}
		default:
			at := "http://" + r.Host
			answer = object{"issuer": at, "token_endpoint": at + "/token", "jwks_uri": at + "/jwks", "introspection_endpoint": at + "/introspect"}
		}
		contract.WriteJSON(w, http.StatusOK, answer)
	}))

	t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

func (s *shapeServer) mint(shape tokenShape) string {
	now, encode := time.Now().Unix(), base64.RawURLEncoding.EncodeToString
	fill := strings.NewReplacer("ISS", apitest.ToJSON(s.URL), "IAT", apitest.ToJSON(now), "EXP", apitest.ToJSON(now+600)).Replace
	token := rand.Text()
	if shape == (tokenShape{}) {
		return ""
	} else if shape.jwt != "" {
		token = encode([]byte(`{"alg":"EdDSA","kid":"1","typ":"JWT"}`)) + "." + encode([]byte(`{"jti":"`+token+`",`+fill(shape.jwt)+"}"))
		token += "." + encode(ed25519.Sign(s.key, []byte(token)))
	}
	if shape.answer != "" {
		s.answers.Store(token, json.RawMessage(`{"active":true,`+fill(shape.answer)+"}"))
	}
	return token
}

// newShapeFixture returns a tenant with the key manager corp at a shapeServer, and the API orders with an audience and a scope.
func newShapeFixture(t *testing.T, machine tokenShape) (*habitFixture, *shapeServer) {
	f, server := &habitFixture{Client: adminOf(t, apitest.StartDev(t))}, startShapeServer(t, machine)
	f.expectCLI(0, "key-manager", "create", "corp", server.URL, "--connection", "client_id=shop", "--connection", "client_secret=secret")
	f.Expect(201, "POST", "/admin/v1/scopes", `{"name":"read"}`)
	f.Expect(201, "POST", "/admin/v1/apis", `{"name":"orders","audience":"https://orders.example","operations":[{"path":"/*","scopes":["read"]}]}`)
	return f, server
}

// ownClientKeyraft makes shop another client than the one with which Keyraft introspects.
const ownClientKeyraft = `{"connection":{"client_id":"keyraft","client_secret":"secret"}}`

// paste runs a command of the check in a shell.
func (c *Client) paste(command string, variables ...string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", command)
	cmd.Env = append(variables, "PATH="+filepath.Dir(testsuite.Keyraft(c.t))+string(filepath.ListSeparator)+os.Getenv("PATH"))
	for name, value := range c.Env() {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	out, err := cmd.CombinedOutput()
	require.NoError(c.t, err, "%s: %s", command, out)
}

func TestCheckProposesHowAServersTokensAreRead(t *testing.T) {
	t.Parallel()
	const (
		dated      = `"iss":ISS,"iat":IAT,"exp":EXP,`
		ordinary   = dated + `"aud":"https://orders.example","client_id":"shop","scope":"read",`
		doorkeeper = `"scope":"read","client_id":"shop","token_type":"Bearer","iat":IAT,"exp":EXP`
		uaa        = dated + `"azp":"shop","client_id":"shop","cid":"shop",`
		uaaUser    = uaa + `"sub":"7f","user_id":"7f","user_name":"erin","auth_time":IAT,"grant_type":"authorization_code",`
		league     = `"aud":"shop","iat":IAT,"nbf":IAT,"exp":EXP,"scopes":["read"],`
	)
	erinsID := tokenShape{jwt: dated + `"aud":"shop","sub":"erin","auth_time":IAT,"nonce":"n"`}
	for name, tt := range map[string]struct {
		machine, access, id, refresh tokenShape
		proposed                     string            // the fields, sorted
		others                       map[string]string // the steps that do not end with yes; "failed" is no and not ok
		revoked                      string            // a name by which she is then revoked
	}{
		"MITREid Connect 1.3.4: only introspection has the scope, and her other name": {
			machine: tokenShape{dated + `"sub":"shop","azp":"shop"`, `"scope":"read","exp":EXP,"sub":"shop","client_id":"shop","token_type":"Bearer"`},
			access: tokenShape{
				dated + `"sub":"erin","azp":"shop"`,
				`"scope":"openid read","exp":EXP,"sub":"90342.ASDF","user_id":"erin","client_id":"shop","token_type":"Bearer"`,
			},
			id: tokenShape{jwt: dated + `"aud":"shop","sub":"90342.ASDF","nonce":"n"`}, refresh: tokenShape{jwt: `"exp":EXP`},
			proposed: "default_audience self_validate_jwt user_marks", revoked: "90342.ASDF",
		},
		"MITREid Connect 1.3.4: Keyraft's client is not told the scope": {
			machine:  tokenShape{dated + `"sub":"shop","azp":"shop"`, `"scope":"","exp":EXP,"sub":"shop","client_id":"shop","token_type":"Bearer"`},
			proposed: "default_audience", others: map[string]string{"claims": "failed", "api": "failed"},
		},
		"a JWT with a scope has another name for her than introspection": {
			machine:  tokenShape{ordinary + `"sub":"shop"`, `"client_id":"shop","scope":"read","sub":"shop"`},
			access:   tokenShape{ordinary + `"sub":"erin","auth_time":IAT`, `"client_id":"shop","scope":"read","sub":"90342.ASDF"`},
			proposed: "self_validate_jwt", revoked: "90342.ASDF",
		},
		"LemonLDAP::NG 2.16.1: neither iat nor aud": {
			machine: tokenShape{answer: `"client_id":"shop","exp":EXP,"scope":"read","sub":"shop"`},
			access:  tokenShape{answer: `"client_id":"shop","exp":EXP,"scope":"openid read","sub":"erin"`}, id: erinsID,
			proposed: "default_audience fixed_token_lifetime token_handling user_marks", revoked: "erin",
		},
		"Doorkeeper 5.5.0: no user, and a refresh token like an access token": {
			machine: tokenShape{answer: doorkeeper}, access: tokenShape{answer: doorkeeper}, id: erinsID, refresh: tokenShape{answer: doorkeeper},
			proposed: "default_audience token_handling user_claims",
			others:   map[string]string{"user_name": "no", "user_api": "failed", "refresh_token": "failed"},
		},
		"Doorkeeper 5.5.0: with members that its administrator adds": {
			machine: tokenShape{answer: doorkeeper + `,"is_access":true`}, access: tokenShape{answer: doorkeeper + `,"is_access":true,"login":"erin"`},
			refresh:  tokenShape{answer: doorkeeper + `,"is_access":false,"login":"erin"`},
			proposed: "access_token_marks default_audience subject_claim token_handling user_claims user_marks", revoked: "erin",
		},
		"Cloud Foundry UAA 4.30.0: aud follows the scopes, and her name is in user_name": {
			machine:  tokenShape{jwt: uaa + `"sub":"shop","aud":["shop","https://orders.example"],"scope":["read"],"grant_type":"client_credentials"`},
			access:   tokenShape{jwt: uaaUser + `"aud":["shop","openid","https://orders.example"],"scope":["openid","read"]`},
			id:       tokenShape{jwt: uaaUser + `"aud":["shop"],"scope":["openid"]`},
			proposed: "user_claims", revoked: "erin",
		},
		"league/oauth2-server, by its source: no iss, and the client in aud": {
			machine: tokenShape{jwt: league + `"sub":""`}, access: tokenShape{jwt: league + `"sub":"7"`},
			proposed: "client_claims default_audience jwts_without_iss scope_claims user_marks", revoked: "7",
		},
		"a machine has a subject of its own, so sub shows no user": {
			machine: tokenShape{jwt: ordinary + `"sub":"m-1"`}, access: tokenShape{jwt: ordinary + `"sub":"u-1","username":"erin"`},
			proposed: "user_marks", revoked: "erin",
		},
		"a machine's token shows a login": {
			machine: tokenShape{jwt: ordinary + `"sub":"m-1","auth_time":IAT`}, others: map[string]string{"api": "failed"},
		},
		"tokens never expire": {
			machine:  tokenShape{answer: `"client_id":"shop","iat":IAT,"scope":"read","aud":"https://orders.example"`},
			proposed: "token_handling", others: map[string]string{"lifetime": "no"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, server := newShapeFixture(t, tt.machine)
			f.Expect(200, "PATCH", corpManager, ownClientKeyraft)
			signIn := func() object {
				return object{
					"token": server.mint(tt.access), "id_token": server.mint(tt.id), "refresh_token": server.mint(tt.refresh),
					"audience": []string{"https://orders.example"}, "client_id": "shop", "client_secret": "secret",
				}
			}
			proposed := object{}
			for _, found := range f.listFindings(signIn()) {
				if maps.Copy(proposed, found.Settings); found.Settings != nil {
					f.paste(found.Command)
				}
			}
			assert.Equal(t, tt.proposed, strings.Join(slices.Sorted(maps.Keys(proposed)), " "), "%v", proposed)

			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // a change of claims ends the tokens so far
			body := signIn()
			steps := f.check(body)
			for step, shape := range map[string]tokenShape{
				"gateway": tt.machine, "claims": tt.machine, "api": tt.machine, "lifetime": tt.machine,
				"user_token": tt.access, "user_name": tt.access, "user_api": tt.access, "id_token": tt.id, "refresh_token": tt.refresh,
			} {
				want, got := "yes", steps[step].Works
				if shape == (tokenShape{}) {
					want = "untested"
				} else if other, ok := tt.others[step]; ok {
					want = other
				}
				if !steps[step].OK {
					got = "failed"
				}
				assert.Equal(t, want, got, "%+v", steps[step])
				assert.Nil(t, steps[step].Settings, "a second proposal for %s", step)
			}
			if tt.revoked != "" {
				f.expectCLI(0, "token", "revoke", "--key-manager", "corp", "--subject", tt.revoked)
				assert.Equal(t, "revoked", f.Expect(200, "POST", "/admin/v1/explain", object{"token": body["token"]}).Field("reason"))
			}
		})
	}
}

func TestCheckFailsIfItCanCallNoAPI(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{})
	got := f.runCLI("key-manager", "check", "corp")
	assert.Equal(t, 1, got.code)
	assert.Contains(t, got.out, "no API could be called")
	assert.Contains(t, got.err, "keyraft key-manager check corp --access-token-file", "it has no authorization endpoint")
}

func TestCheckCallsAnAPIUntestedWithoutAnAudience(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{jwt: `"iss":ISS,"iat":IAT,"exp":EXP,"client_id":"shop","scope":"read"`})
	f.Expect(200, "PATCH", "/admin/v1/apis/orders", `{"audience":[]}`)
	found := f.check(nil)["api"]
	assert.Equal(t, "untested", found.Works, "%+v", found)
	f.paste(found.Command+" --save", "AUDIENCE=https://parcels.example")
	assert.Equal(t, []any{"https://parcels.example"}, f.Expect(200, "GET", corpManager, nil).JSON["default_audience"])
}

func TestCheckPicksNoDefaultAudienceByItself(t *testing.T) {
	t.Parallel()
	f, _ := newShapeFixture(t, tokenShape{jwt: `"iss":ISS,"iat":IAT,"exp":EXP,"client_id":"shop","scope":"read"`})
	found := f.check(nil)["api"]
	assert.Nil(t, found.Settings)
	assert.Contains(t, found.Command, "--audience")
}

func TestCheckAsksForNoAudienceThatAwaitsConfirmation(t *testing.T) {
	t.Parallel()
	f := newHabitFixture(t, habits{wantsAudience: true})
	f.Expect(201, "POST", "/admin/v1/apis", `{"name":"orders","audience":"https://orders.example"}`)
	picked := f.check(nil)["api"]
	assert.Contains(t, picked.Detail, "orders.example", "an administrator's API")
	assert.Nil(t, picked.Settings, "nobody has named that audience")
	assert.Contains(t, picked.Command, "--audience")
	assert.Contains(t, f.check(object{"audience": "https://orders.example"})["api"].Command, "registration_members")
	at := f.server.URL
	f.Expect(201, "POST", "/admin/v1/key-managers", object{
		"name": "world", "type": "oidc", "global": true, "issuer": "https://world.example", "self_validate_jwt": false,
		"endpoints":  object{"token": at + "/token", "introspect": at + "/introspect", "register": at + "/register"},
		"connection": object{"client_id": "keyraft", "client_secret": "keyraft-secret"},
	})
	assert.NotContains(t, f.Expect(200, "POST", "/admin/v1/key-managers/world/check", nil).Body, "orders.example", "it awaits an operator")
}

func TestCommandsOfTheCheckExpandNothingThatTheServerWrites(t *testing.T) {
	t.Parallel()
	const issuer = `https://x.example/'$(false)"`
	f, _ := newShapeFixture(t, tokenShape{jwt: `"iss":` + apitest.ToJSON(issuer) + `,"iat":IAT,"exp":EXP,"client_id":"shop","scope":"read"`})
	f.paste(f.check(nil)["gateway"].Command)
	assert.Equal(t, []any{issuer}, f.Expect(200, "GET", corpManager, nil).JSON["further_issuers"])
}

func TestCheckAdvisesOnAnIntrospectionEndpointThatIsNotPublished(t *testing.T) {
	t.Parallel()
	f, server := newShapeFixture(t, tokenShape{answer: `"client_id":"shop","iat":IAT,"exp":EXP,"scope":"read","aud":"https://orders.example"`})
	f.Expect(200, "PATCH", corpManager, `{"endpoints":{"introspect":null}}`)
	f.paste(f.check(nil)["gateway"].Command, "URL="+server.URL+"/introspect", "CLIENT_SECRET=secret")
	f.Expect(200, "PATCH", corpManager, ownClientKeyraft)
	shop := object{"client_id": "shop", "client_secret": "secret"}
	f.paste(f.check(shop)["gateway"].Command)
	assert.Equal(t, "yes", f.check(shop)["api"].Works)
}

func TestCheckDeletesTheClientOfASignInThatFails(t *testing.T) {
	t.Parallel()

	f := newHabitFixture(t, habits{})
	const begin = corpManager + "/check/sign-in"
	assert.Equal(t, "endpoints.authorize", f.Expect(400, "POST", begin, nil).Field("field"))
	f.Expect(200, "PATCH", corpManager, object{"endpoints": object{"authorize": f.server.URL + "/authorize"}})
	assert.Equal(t, "redirect_uri", f.Expect(400, "POST", begin, `{"redirect_uri":"back"}`).Field("field"))

	for query, want := range map[string]string{
		"":                                 "nobody has signed in",
		"/?code=1&state=other":             "not the one",
		"/?error=access_denied&state=SAME": "access_denied",
		"/?code=1&state=SAME":              "gets no tokens",
	} {
		begun := f.Expect(200, "POST", begin, nil)
		require.Equal(t, []string{begun.Field("client_id")}, f.server.created())
		request, err := url.Parse(begun.Field("url"))
		require.NoError(t, err)

		back := strings.Replace(query, "SAME", request.Query().Get("state"), 1)
		steps := f.check(object{"ticket": begun.Field("ticket"), "redirected_to": back})
		assert.False(t, steps["user_token"].OK)
		assert.Contains(t, steps["user_token"].Detail, want)
		assert.Equal(t, check.WorksYes, steps["user_deletion"].Works)
		assert.Empty(t, f.server.created())
	}

	for _, body := range []string{`{"ticket":"made up"}`, `{"redirected_to":"/"}`, `{"id_token":"alone"}`, `{"ticket":"a","token":"b"}`} {
		f.Expect(400, "POST", corpManager+"/check", body)
	}
}

func TestEnablingAnApplicationWarnsOfTokensWithoutAge(t *testing.T) {
	t.Parallel()
	const undated = `"iss":ISS,"exp":EXP,"client_id":"web","scope":"read"`
	for shape, warns := range map[string]bool{undated: true, undated + `,"iat":IAT`: false} {
		f, _ := newShapeFixture(t, tokenShape{jwt: shape})
		link := object{"key_manager": "corp", "key_type": "PRODUCTION", "consumer_key": "web", "consumer_secret": "secret"}
		f.Expect(201, "POST", f.createApp("Shop")+"/map-keys", link)
		switchOffAndOn := func() string {
			f.expectCLI(0, "application", "disable", "Shop")
			return f.expectCLI(0, "application", "enable", "Shop")
		}
		assert.Equal(t, warns, strings.Contains(switchOffAndOn(), "have no iat"), shape)
		f.Expect(200, "PATCH", corpManager, `{"fixed_token_lifetime":600}`)
		assert.NotContains(t, switchOffAndOn(), "have no iat")
	}
}
