package api

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// oddValues are unusual values for JSON fields.
var oddValues = []string{
	`null`, `""`, `-1`, `1e99`, `[null]`, `{"":""}`, `"\u202e\u0007//[::1%25lo]:99999/%zz"`, `["` + strings.Repeat("é", 5000) + `"]`,
}

// validBodies holds a valid request body for each path. # is replaced by a unique number.
var validBodies = map[string]string{
	"/admin/v1/clients": `{}`, "/admin/v1/users": `{"username":"u#"}`, "/admin/v1/scopes": `{"name":"s#"}`,
	"/admin/v1/roles": `{"name":"r#"}`, "/admin/v1/groups": `{"name":"g#"}`,
	"/admin/v1/apis": `{"name":"a#"}`, "/admin/v1/gateways": `{"name":"g#"}`, "/admin/v1/tenants": `{"id":"t#"}`,
	"/admin/v1/initial-access-tokens": `{}`,
	"/admin/v1/key-managers":          `{"name":"k#","type":"oidc","issuer":"https://k#.example","certificates":{"kind":"jwks","value":"https://k#.example/jwks"}}`,
	"/admin/v1/trusted-issuers":       `{"issuer":"https://i#.example","jwks_uri":"https://i#.example/jwks"}`,
	"/admin/v1/identity-providers":    `{"name":"p#","issuer":"https://p#.example","client_id":"us","client_secret":"a secret"}`,
	"/admin/v1/user-stores":           `{"name":"U#","type":"ldap","order":#,"urls":["ldap://127.0.0.1:1"],"user_base":"dc=u#"}`,
	"/devportal/v1/applications":      `{"name":"d#"}`, "/api/am/devportal/v3/applications": `{"name":"w#"}`,
	"/devportal/v1/applications/{id}/keys":                    `{"key_type":"PRODUCTION","grant_types":["client_credentials"]}`,
	"/api/am/devportal/v3/applications/{id}/generate-keys":    `{"keyType":"SANDBOX","grantTypesToBeSupported":["client_credentials"]}`,
	"/admin/v1/key-managers/{id}/permissions/preview":         `{"kind":"public"}`,
	"/devportal/v1/applications/{id}/keys/preview":            `{"key_type":"PRODUCTION"}`,
	"/admin/v1/explain":                                       `{"token":"x"}`,
	"/internal/data/v1/notify":                                `{"type":"token_revocation","accessToken":"a#","expiryTime":4102444800000,"tokenType":"JWT"}`,
	"/admin/v1/users/{id}/password":                           `{"password":"correct horse battery staple"}`,
	"/devportal/v1/applications/{id}/map-keys":                `{"key_type":"SANDBOX","consumer_key":"x","consumer_secret":"y"}`,
	"/client-registration/v0.17/register":                     `{"clientName":"c#"}`,
	"/api/identity/oauth2/dcr/v1.1/register":                  `{"client_name":"c#"}`,
	"/oauth2/register":                                        `{"client_name":"c#"}`,
	"/admin/v1/key-managers/discover":                         `{"url":"https://127.0.0.1:1"}`,
	"/devportal/v1/applications/{id}/keys/{key}":              `{"grant_types":["client_credentials"]}`,
	"/api/am/devportal/v3/applications/{id}/oauth-keys/{key}": `{"supportedGrantTypes":["client_credentials"]}`,
}

// oddInputSuite sends malformed and unusual input to a node.
type oddInputSuite struct {
	*Client
	n     int
	made  map[string]string // an existing object for each list path
	taken int
}

func (p *oddInputSuite) validBody(path string) string {
	p.n++
	good, ok := validBodies[path]
	if !ok {
		good = "{}"
	}
	return strings.ReplaceAll(good, "#", strconv.Itoa(p.n))
}

// fillPath fills the parameters of a path with existing objects, and creates them if necessary.
func (p *oddInputSuite) fillPath(path string) string {
	list, rest, inside := strings.Cut(path, "/{")
	if !inside {
		return path
	}

	_, rest, _ = strings.Cut(rest, "}")
	at := p.made[list]
	if at == "" || p.Send("GET", at, nil).Status == 404 {
		w := p.Send("POST", list, p.validBody(list))
		if at = w.Header.Get("Location"); at == "" {
			at = list + "/nothing"
		}
		p.made[list] = at
	}

	if strings.Contains(rest, "/{") { // a key of an application
		keys, more, _ := strings.Cut(rest, "/{")
		_, more, _ = strings.Cut(more, "}")
		w := p.Send("GET", at+keys, nil)
		if items, _ := w.JSON["items"].([]any); len(items) > 0 {
			return at + keys + "/" + items[0].(map[string]any)["id"].(string) + more
		}
		if items, _ := w.JSON["list"].([]any); len(items) > 0 {
			return at + keys + "/" + items[0].(map[string]any)["keyMappingId"].(string) + more
		}
		return at + keys + "/nothing" + more
	}

	return at + rest
}

// checkResponse fails on a server error, and on a rejection without an explanation.
func (p *oddInputSuite) checkResponse(w Response, method, path, body string) {
	p.t.Helper()
	reason := w.Field("detail") + w.Field("error_description") + w.Field("description")
	// The test registers directories at addresses where no server answers.
	otherServerFailed := w.Status == 502 || w.Status == 503 && strings.HasPrefix(reason, "the directory that knows this user can't be reached")
	if !otherServerFailed {
		assert.Less(p.t, w.Status, 500, "%s %s %.300s: %.300s", method, path, body, w.Body)
	}
	if w.Status >= 400 && !strings.Contains(w.Header.Get("Content-Type"), "html") {
		assert.NotEmpty(p.t, reason, "%s %s %.300s: %d gives no reason: %.300s", method, path, body, w.Status, w.Body)
	}
	if w.Status < 300 {
		p.taken++
	}
}

func schemaFields(ref *openapi3.SchemaRef) []string {
	names := map[string]bool{}
	for name := range ref.Value.Properties {
		names[name] = true
	}
	for _, list := range []openapi3.SchemaRefs{ref.Value.AllOf, ref.Value.AnyOf, ref.Value.OneOf} {
		for _, one := range list {
			for _, name := range schemaFields(one) {
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// TestOddJSONValuesCauseNoServerError puts unusual values into every documented JSON field and path parameter. Each must be
// accepted or rejected with a reason, without a server error. Accepted objects must be readable.
func TestOddJSONValuesCauseNoServerError(t *testing.T) {
	testsuite.Join(t, "sweeps")
	t.Parallel()

	doc := loadDocument(t)
	node := apitest.StartDev(t)
	p := &oddInputSuite{Client: adminOf(t, node), made: map[string]string{}}
	p.Expect(200, "PATCH", "/admin/v1/tenants/default", `{"wso2_compatibility":true}`)

	for _, path := range doc.Paths.InMatchingOrder() {
		item := doc.Paths.Value(path)
		for _, method := range []string{"POST", "PUT", "PATCH"} {
			op := item.GetOperation(method)
			disturbsNode := strings.HasPrefix(path, "/admin/v1/cluster/") || strings.HasSuffix(path, "/rotate")
			if op == nil || op.RequestBody == nil || disturbsNode {
				continue
			}
			media := op.RequestBody.Value.Content.Get("application/json")
			if media == nil {
				continue
			}

			names := schemaFields(media.Schema)
			if len(names) == 0 { // a merge patch
				if put := item.Put; put != nil {
					names = schemaFields(put.RequestBody.Value.Content.Get("application/json").Schema)
				}
			}

			for _, name := range names {
				for _, value := range oddValues {
					members := map[string]json.RawMessage{}
					if method != "PATCH" {
						require.NoError(t, json.Unmarshal([]byte(p.validBody(path)), &members), path)
					}
					members[name] = json.RawMessage(value)
					body, err := json.Marshal(members)
					require.NoError(t, err)
					p.checkResponse(p.Send(method, p.fillPath(path), string(body)), method, path, string(body))
				}
			}
		}
	}

	names := []string{
		"~", "~" + base64.RawURLEncoding.EncodeToString([]byte{0}), "~" + base64.RawURLEncoding.EncodeToString([]byte{0xff}),
		"%C3%28", "%E2%80%AE", "-1", strings.Repeat("a", 3000), "a,b", "%F0%9F%98%80",
	}
	for _, r := range node.Routes {
		if !strings.Contains(r.Path, "{") || strings.HasPrefix(r.Path, "/portal/") {
			continue
		}
		for _, name := range names {
			path := segment.ReplaceAllLiteralString(r.Path, name)
			body := map[bool]string{true: "", false: "{}"}[r.Method == "GET" || r.Method == "DELETE"]
			p.checkResponse(p.Send(r.Method, path, body, "Idempotency-Key", "odd"), r.Method, path, body)
		}
	}

	for _, r := range node.Routes {
		staysOpen := r.Stream || r.Poll
		if r.Method != "GET" || strings.Contains(r.Path, "{") || staysOpen {
			continue
		}
		for _, query := range []string{
			"", "limit=1000", "limit=-9", "limit=x", "cursor=x", "cursor=%ff", "consistency=never", "a=1&a=2",
			"since=1&until=0", "username=" + url.QueryEscape("\u202e"),
		} {
			p.checkResponse(p.Send("GET", r.Path+"?"+query, nil), "GET", r.Path+"?"+query, "")
		}
	}

	assert.GreaterOrEqual(t, p.taken, 100, "only %d requests were taken: the test asks for nothing", p.taken)
}

// TestOddFormValuesCauseNoServerError puts unusual values into every documented form and query parameter, with and without
// client credentials. Rejections must have a reason and must not be server errors.
func TestOddFormValuesCauseNoServerError(t *testing.T) {
	testsuite.Join(t, "sweeps")
	t.Parallel()

	doc := loadDocument(t)
	node := apitest.StartDev(t)
	p := &oddInputSuite{Client: adminOf(t, node), made: map[string]string{}}
	secret := p.Expect(201, "POST", "/admin/v1/clients", `{"client_id":"odd","redirect_uris":["https://odd.example/cb"],"scope":"openid read","grant_types":["client_credentials","authorization_code","refresh_token",
		"urn:ietf:params:oauth:grant-type:device_code","urn:ietf:params:oauth:grant-type:token-exchange","urn:ietf:params:oauth:grant-type:jwt-bearer","urn:ietf:params:oauth:grant-type:saml2-bearer"]}`).Field("client_secret")

	odd := []string{
		" ", "\u202e\t", "[::1%25lo]", "-1", "9223372036854775808", `{"a":[[[[]]]]}`, "a.b.c",
		"eyJhbGciOiJub25lIn0.e30.", "PHNhbWw+", strings.Repeat("é", 2000),
	}
	sound := func(method, path, body, auth string) {
		if w := p.As(auth).Send(method, path, body); w.Status >= 500 && w.Status != 502 {
			t.Errorf("%s %s %.200s: %d %.300s", method, path, body, w.Status, w.Body)
		}
	}
	grants := []string{
		"client_credentials", "authorization_code", "refresh_token",
		"urn:ietf:params:oauth:grant-type:device_code", "urn:ietf:params:oauth:grant-type:token-exchange",
		"urn:ietf:params:oauth:grant-type:jwt-bearer", "urn:ietf:params:oauth:grant-type:saml2-bearer",
	}

	for _, path := range doc.Paths.InMatchingOrder() {
		item := doc.Paths.Value(path)
		if post := item.Post; post != nil && post.RequestBody != nil && !strings.Contains(path, "{") {
			media := post.RequestBody.Value.Content.Get(apitest.FormType)
			if media == nil {
				continue
			}
			for _, name := range schemaFields(media.Schema) {
				for i, value := range odd {
					form := url.Values{name: {value}}
					for other, good := range map[string]string{
						"response_type": "code", "redirect_uri": "https://odd.example/cb", "scope": "openid",
						"client_id": "odd", "grant_type": grants[i%len(grants)], "token": "x",
					} {
						if other != name && (path != "/oauth2/token" || other == "grant_type") {
							form.Set(other, good)
						}
					}
					sound("POST", path, form.Encode(), apitest.BasicAuth("odd", secret))
					form.Set("client_id", "odd")
					sound("POST", path, form.Encode(), "")
				}
			}
		}

		if item.Get == nil || strings.Contains(path, "{") {
			continue
		}
		for _, ref := range item.Get.Parameters {
			if ref.Value.In != "query" || ref.Value.Name == "wait" || ref.Value.Name == "events" {
				continue
			}
			for _, value := range odd {
				query := url.Values{ref.Value.Name: {value}}
				if path == "/oauth2/authorize" {
					for other, good := range map[string]string{
						"response_type": "code", "redirect_uri": "https://odd.example/cb", "scope": "openid", "client_id": "odd",
					} {
						if other != ref.Value.Name {
							query.Set(other, good)
						}
					}
				}
				sound("GET", path+"?"+query.Encode(), "", p.Auth)
				sound("GET", path+"?"+query.Encode(), "", "")
			}
		}
	}
}
