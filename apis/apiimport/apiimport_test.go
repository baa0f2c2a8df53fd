package apiimport

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/match"
)

const head = `openapi: 3.1.0
components:
  securitySchemes: {o: {type: oauth2}, id: {type: openIdConnect}, jwt: {type: http, scheme: Bearer}, key: {type: apiKey},
    basic: {type: http, scheme: basic}, near: {$ref: '#/components/securitySchemes/o'}}
`

const project = `type: api
data:
  name: Pizza
  context: /pizza
  version: 1.10
  lifeCycleStatus: BLOCKED
  visibility: RESTRICTED
  visibleRoles: [partner, cook]
  businessInformation: {businessOwner: Jane Roe, businessOwnerEmail: jane@pizza.example}
  keyManagers: [Resident Key Manager, okta]
  endpointConfig: {production_endpoints: {url: 'https://backend.example'}}
  scopes: [{scope: {name: bake, displayName: Bake, bindings: [cook]}}]
  operations:
    - {verb: GET, target: '/menu?day={day}', authType: None}
    - {verb: POST, target: /*, authType: Application User, scopes: [bake, order]}
`

func convert(document string) (*Result, error) {
	return Convert(document, func(Heading) map[string]string { return map[string]string{"basic": "legacy"} })
}

func mustConvert(t *testing.T, document string) *Result {
	t.Helper()
	result, err := convert(document)
	require.NoError(t, err, document)
	return result
}

func (d Definition) summarize() string {
	var lines []string
	for _, r := range d.Operations {
		lines = append(lines, r.Method+" "+r.Path+": "+Describe(r))
	}
	return strings.Join(lines, "; ")
}

func TestSecurityRequirementsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		operation, want string
		isNoted         bool
	}{
		{"", "root", false},
		{"security: [o: [b, a]]", "a + b", false},
		{"security: [o: [a], id: [b]]", "a, b", false},
		{"security: [{o: [a], id: [b]}, near: [c]]", "a + b, c", false},
		{"security: [o: [a, b], o: [a]]", "a", false},
		{"security: [o: [a], jwt: []]", "a", true},
		{"security: [jwt: []]", "any valid token", false},
		{"security: [jwt: [boss]]", "boss", false},
		{"security: ['#/components/securitySchemes/o': [a]]", "a", false},
		{"security: ['#/components/securitySchemes/basic': []]", "legacy", false},
		{"security: ['https://example.com/auth.yaml#/components/securitySchemes/o': [a]]", "closed to all", true},
		{"security: [./o: [a], o: [b]]", "b", true},
		{"security: [{basic: [], o: [a]}]", "a + legacy", false},
		{"<<: {security: [o: [a]]}", "a", false},
		{"x-scope: a", "a + root", false},
		{"security: []", "no token needed", true},
		{"security: [o: [a], {}]", "no token needed", true},
		{"security: [key: [], o: [a]]", "a", true},
		{"security: [{key: [], o: [a]}]", "closed to all", true},
		{"security: [o: [a b]]", "closed to all", true},
		{"securty: [o: [a]]", "root", true},
		{"x-required-roles: [a]", "closed to all", true},
		{"x-auth-type: None", "root", true},
		{"x-auth-type: Application_User", "root (users only)", false},
		{"x-auth-type: Application & Application User", "root", false},
		{"x-auth-type: Application", "root", true},
		{"x-auth-type: Staff", "closed to all", true},
	} {
		got := mustConvert(t, head+"security: [o: [root]]\npaths: {/a: {get: {"+tt.operation+"}}}")
		assert.Equal(t, "GET /a: "+tt.want, got.summarize(), tt.operation)
		assert.Equal(t, tt.isNoted, len(got.Notes) > 0, tt.operation)
	}

	elsewhere := strings.Replace(head, "'#/", "'other.yaml#/", 1)
	_, err := convert(elsewhere + "paths: {/a: {get: {security: [near: []]}}}")
	assert.ErrorContains(t, err, `the file "other.yaml" cannot be read`)
}

func TestAKeyInAuthorizationVoidsNoScope(t *testing.T) {
	t.Parallel()
	const key = "key: {type: apiKey, in: header, name: Authorization}"
	for _, tt := range []struct{ schemes, security, want string }{
		{key, "[key: []]", "any valid token"},
		{key + ", basic2: {type: basic}", "[key: []]", "any valid token"},
		{key + ", o: {type: oauth2}", "[key: [], o: [write]]", "write"},
		{key + ", o: {type: oauth2}", "[key: []]", "closed to all"},
		{key + ", other: {type: apiKey, in: header, name: authorization}", "[key: []]", "closed to all"},
		{"key: {type: apiKey, in: header, name: Authorization, x-amazon-apigateway-authtype: custom}", "[key: []]", "closed to all"},
	} {
		got := mustConvert(t, "swagger: 2.0\nsecurityDefinitions: {"+tt.schemes+"}\npaths: {/a: {get: {security: "+tt.security+"}}}")
		assert.Equal(t, "GET /a: "+tt.want, got.summarize(), "%+v", tt)
		assert.NotEmpty(t, got.Notes, "%+v", tt)
	}
}

func TestFlowsSayWhoseTokensPass(t *testing.T) {
	t.Parallel()
	const schemes = `openapi: 3.1.0
components:
  securitySchemes:
    client: {type: oauth2, flows: {clientCredentials: {scopes: {a: A}}}}
    user: {type: oauth2, flows: {authorizationCode: {scopes: {a: A}}}}
    old: {type: oauth2, flow: accessCode}
    default: {type: oauth2, flows: {implicit: {}}}
    both: {type: oauth2, flows: {clientCredentials: {scopes: {a: A}}, password: {scopes: {a: A, b: B}}}}
`
	for security, want := range map[string]string{
		"[user: [a]]": "a (users only)", "[user: []]": "any valid token (users only)", "[old: [a]]": "a (users only)",
		"[client: [a]]": "a", "[user: [a], client: [a]]": "a", "[{user: [a], client: [b]}]": "a + b (users only)",
		"[both: [a]]": "a", "[both: [b]]": "b (users only)", "[user: [b], client: [a]]": "a",
	} {
		got := mustConvert(t, schemes+"paths: {/a: {get: {security: "+security+"}}}")
		assert.Equal(t, "GET /a: "+want, got.summarize(), security)
		assert.Equal(t, security != "[both: [a]]", len(got.Notes) > 0, security)
	}
	ofWSO2 := mustConvert(t, schemes+"x-wso2-basePath: /a\npaths: {/a: {get: {security: [default: [a]]}}}")
	assert.Equal(t, "GET /a: a", ofWSO2.summarize())
}

func TestNoTokenPassesForASignatureOrCertificate(t *testing.T) {
	t.Parallel()
	for _, restriction := range []string{
		"x-wso2-mutual-ssl: Mandatory",
		"security: [iam: []]\n" +
			"securityDefinitions: {iam: {type: apiKey, in: header, name: Authorization, x-amazon-apigateway-authtype: awsSigv4}}",
	} {
		assert.Equal(t, "GET /a: closed to all", mustConvert(t, "swagger: 2.0\npaths: {/a: {get: {}}}\n"+restriction).summarize(), restriction)
	}
}

func TestPathTemplatesAreConverted(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]string{
		"/{id}:cancel": "/{id}:cancel", "/{name}.{ext}": "/{name}.{ext}", "/{a}{b}": "/{a}", "/a{.ext}/b": "/a.{ext}/b", "/a{?q}": "/a",
		"/a b": "/a%20b", "/a#b": "/a", "/{proxy+}": "/{path}/*", "/{name=shelves/*}:move": "/shelves/{id}:move",
		"/{+name}:move": "/{name}:move", `/{id:\d{3}}`: "/{id}", "/*": "/%2A", "/:id": "/%3Aid",
		"/{user id}": "/{user}", "/{$}": "/{id}", "/u-:id": "/u-%3Aid", "/<id>.json": "/%3Cid%3E.json",
	} {
		assert.Equal(t, "GET "+want+": any valid token", mustConvert(t, head+"paths: {'"+path+"': {get: {}}}").summarize())
	}
}

func TestNoRequestFallsToAWeakerOperation(t *testing.T) {
	t.Parallel()
	const items = "servers: [url: /v1]\nx-a: &a {get: {security: [o: [a]]}}\nx-b: &b {get: {security: [o: [b]]}}\n"
	for paths, want := range map[string]string{
		"'/{x}': *a, '/{y}/': *b":                            "GET /{x}: a + b",
		"'/x?acl': *a, /x: *b":                               "GET /x: a + b",
		"'/x/{*y}': *a, '/{z}': *b":                          "GET /x/{path}/*: a; GET /{z}: b; GET /x: closed to all",
		"'/x/{y=**}': *a, /x: *b":                            "GET /x/{path}/*: a; GET /x: b",
		"'/x/{y...}': *a":                                    "GET /x/{path}/*: a; GET /x: closed to all",
		"'/x/{y=1}': *a":                                     "GET /x/{y}: a; GET /x: closed to all",
		"'/x/{y:int=1}': *a":                                 "GET /x/{y}: a; GET /x: closed to all",
		"'/x{/y,z}': *a, '/{v}/{w}': *b":                     "GET /x{y}: a; GET /{v}/{w}: a + b; GET /x: closed to all",
		"'/x/{y?}': *a":                                      "GET /x/{y}: a; GET /x: closed to all",
		"'/x{.format}': *a":                                  "GET /x.{format}: a; GET /x: closed to all",
		"'/{name=operations}': *a":                           "GET /operations: a",
		"'/x?acl': *a":                                       "GET /x: closed to all",
		"'/{+x}:end': *a, '/{y+}': *b":                       "GET /{x}:end: a; GET /{path}/*: a + b",
		`'/u/{id:\d+}': {get: {security: []}}, '/{y+}': *b`:  "GET /u/{id}: b; GET /{path}/*: b",
		`'/u/{id:\d+}': *a, /u/me: *b, '/v/{y}': *b`:         "GET /u/{id}: a; GET /u/me: b; GET /v/{y}: b",
		"'/u/:id': *a, '/{x}/{y}': *b":                       "GET /u/%3Aid: a; GET /{x}/{y}: a + b",
		"'/u/a-:id': *a, '/{x}/{y}': *b":                     "GET /u/a-%3Aid: a; GET /{x}/{y}: a + b",
		"'/u/${id}': *a, '/{x}/{y}': *b":                     "GET /u/%24{id}: a; GET /{x}/{y}: a + b",
		"'/u/:id': *a, /u/me: *b, '/{x}': *b":                "GET /u/%3Aid: a; GET /u/me: b; GET /{x}: b",
		"'/u/{+id}': *a, '/{x}/{y}/{z}': *b":                 "GET /u/{id}: a; GET /{x}/{y}/{z}: a + b",
		"/x: *a, /y: {$ref: '#/paths/~1x'}":                  "GET /x: a; GET /y: a",
		"/x: {$ref: '#/x-a', servers: [url: /v1/more]}":      "GET /more/x: a",
		"/x: {$ref: '#/x-a', servers: [url: 'http://h/v2']}": "GET /x: closed to all",
	} {
		assert.Equal(t, want, mustConvert(t, head+items+"paths: {"+paths+"}").summarize(), paths)
	}
}

func TestTheFirstServerGivesAddressAndContext(t *testing.T) {
	t.Parallel()
	for document, want := range map[string][2]string{
		"swagger: 2.0\nhost: h\nbasePath: /v1/\nschemes: [http, https]":             {"https://h/v1", "/v1"},
		head + "servers: [{url: 'https://{h}/{h}', variables: {h: {default: eu}}}]": {"https://eu/eu", "/eu"},
		head + "servers: [url: 'https://me:secret@h/v1?key=secret', url: /v2]":      {"https://h/v1", "/v1"},
		head + "servers: [url: 'javascript://h/v1']":                                {"", "/v1"},
		head + "servers: [url: /]":                                                  {"", ""},
	} {
		got := mustConvert(t, document+"\npaths: {/a: {get: {}}}").Settings
		assert.Equal(t, want, [2]string{got["address"], got["context"]}, document)
	}
}

func TestJSONMayUseAllItsEscapes(t *testing.T) {
	t.Parallel()
	got := mustConvert(t, "\ufeff"+`{"swagger":"2.0","info":{"description":"\ud83d\ude00"},"paths":{"\/a":{"get":{}}}}`)
	assert.Equal(t, "\U0001F600", got.Settings["description"])
	assert.Equal(t, "GET /a: any valid token", got.summarize())
}

func TestAProjectKeepsItsRestrictions(t *testing.T) {
	t.Parallel()
	got := mustConvert(t, project)
	assert.Equal(t, "GET /menu: no token needed; POST /*: bake, order (users only)", got.summarize())
	assert.Equal(t, map[string]string{
		"version": "1.10", "context": "/pizza/{version}", "enabled": "false", "deprecated": "",
		"api_keys": "false", "key_managers": "resident\nokta",
		"address": "", "audience": "", "description": "", "token_header": "", "plans": "",
		"backend": "https://backend.example/", "sandbox_backend": "", "sandbox": "",
		"visibility": "roles cook, partner", "contact_name": "Jane Roe", "contact_email": "jane@pizza.example",
	}, got.Settings)
	assert.Equal(t, Scope{DisplayName: "Bake", Roles: []string{"cook"}}, got.Scopes["bake"])
	for from, to := range map[string]string{"[partner, cook]": "[]", "BLOCKED": "CREATED", "RESTRICTED": "CONTROLLED"} {
		assert.Equal(t, "subscribers", mustConvert(t, strings.Replace(project, from, to, 1)).Settings["visibility"], to)
	}
	assert.Equal(t, "X-Token", mustConvert(t, project+"  authorizationHeader: X-Token").Settings["token_header"])
	got = mustConvert(t, project+"  securityScheme: [oauth2, mutualssl, mutualssl_mandatory]")
	assert.Equal(t, "GET /menu: closed to all; POST /*: closed to all", got.summarize())
}

func TestAProjectBringsItsBackends(t *testing.T) {
	t.Parallel()
	for config, want := range map[string][3]string{
		"{endpoint_type: http, production_endpoints: {url: 'http://p/v1/'}, sandbox_endpoints: {url: 'http://s'}}": {"http://p/v1/", "http://s/", "true"},
		"{endpoint_type: load_balance, production_endpoints: [url: 'http://a/v1', url: 'http://b/v1']}":            {"http://a/v1"},
		"{endpoint_type: http, production_endpoints: {url: 'http://p/{uri.var.id}'}}":                              {},
		"{endpoint_type: http, production_endpoints: {url: 'http://me:secret@p'}}":                                 {},
		"{endpoint_type: default, production_endpoints: {url: default}}":                                           {},
	} {
		got := mustConvert(t, strings.Replace(project, "{production_endpoints: {url: 'https://backend.example'}}", config, 1)).Settings
		assert.Equal(t, want, [3]string{got["backend"], got["sandbox_backend"], got["sandbox"]}, config)
	}
}

func TestAPolicyOfWSO2ClosesWhatItCovers(t *testing.T) {
	t.Parallel()
	const open = "GET /menu: no token needed; POST /*: bake, order (users only)"
	for policies, want := range map[string]string{
		"  apiPolicies: {request: [policyName: opaPolicy]}":                   "GET /menu: closed to all; POST /*: closed to all",
		"  mediationPolicies: [{name: only_partners, type: IN}]":              "GET /menu: closed to all; POST /*: closed to all",
		"  apiPolicies: {request: [policyName: addLogMessage], response: []}": open,

		"  apiPolicies: {request: [{policyName: addHeader, parameters: {headerName: X-Source}}]}":    open,
		"  apiPolicies: {request: [{policyName: addHeader, parameters: {headerName: X-User-Role}}]}": "GET /menu: closed to all; POST /*: closed to all",

		"    - {verb: PUT, target: /a, operationPolicies: {request: [policyName: jwtClaimBasedAccessValidator]}}": open + "; PUT /a: closed to all",
	} {
		assert.Equal(t, want, mustConvert(t, project+policies).summarize(), policies)
	}
}

func TestAnExtensionThatMayLimitAccessClosesWhatItCovers(t *testing.T) {
	t.Parallel()
	const closed, open = "closed to all", "any valid token"
	for extension, want := range map[string]string{
		"x-kong-security-openid-connect: {config: {scopes_required: [write, a b]}}":                 "a + b, write",
		"x-kong-security-openid-connect: {config: {scopes_required: [a], groups_required: [boss]}}": closed,
		"x-kong-security-openid-connect: {$ref: '#/components/x-kong/oidc'}":                        closed,

		"x-kong-plugin-request-termination: {config: {status_code: 403}}": closed,
		"x-kong-plugin-ip-restriction: {config: {allow: [10.0.0.0/8]}}":   closed,
		"x-kong-plugin-key-auth: {}":                                      closed,
		"x-google-audiences: shop":                                        closed,
		"x-amazon-apigateway-authorizer: {type: jwt}":                     closed,
		"x-wso2-application-security: {security-types: [basic_auth]}":     closed,
		"x-kong-plugin-acl: {enabled: false}":                             open,
		"x-kong-plugin-cors: {config: {origins: [a]}}":                    open,
		"x-amazon-apigateway-auth: {type: NONE}":                          open,

		// These follow the exports of APISIX's dashboard, and the references of ADC, Tyk, Kusk, Zuplo and IBM API Connect.
		"x-apisix-plugins: {cors: {}, ip-restriction: {whitelist: [10.0.0.0/8]}}": closed,
		"x-apisix-plugins: {key-auth: {}}":                                        closed,
		"x-apisix-plugins: {serverless-pre-function: {phase: rewrite}}":           closed,
		"x-apisix-plugins: {limit-count: {count: 2}, key-auth: {disable: true}}":  open,
		"x-apisix-vars: [[http_x_team, ==, ops]]":                                 closed,
		"x-apisix-status: 0": closed,
		"x-adc-plugins: {consumer-restriction: {whitelist: [tom]}}":              closed,
		"x-adc-plugin-openid-connect: {}":                                        closed,
		"x-adc-plugin-key-auth: {_meta: {disable: true}}":                        open,
		"x-adc-route-defaults: {remote_addrs: [10.0.0.0/8]}":                     closed,
		"x-kong-service-defaults: {plugins: [name: acl]}":                        closed,
		"x-tyk-api-gateway: {server: {ipAccessControl: {enabled: true}}}":        closed,
		"x-kusk: {disabled: true}":                                               closed,
		"x-zuplo-route: {policies: {inbound: [api-key-inbound]}}":                closed,
		"x-ibm-configuration: {assembly: {execute: [jwt-validate: {title: a}]}}": closed,
		"x-plugins: {basic-auth: {}}":                                            closed,
	} {
		for place := range 4 {
			at := slices.Repeat([]string{"x-author: ann"}, 4)
			at[place] = extension
			document := fmt.Sprintf("{openapi: 3.0.3, %s, security: [o: []], components: {securitySchemes: {o: {type: openIdConnect, %s}}}, "+
				"paths: {/a: {%s, get: {%s}}}}", at[0], at[1], at[2], at[3])
			got := mustConvert(t, document)
			name, _, _ := strings.Cut(extension, ":")
			assert.Equal(t, "GET /a: "+want, got.summarize(), document)
			assert.Contains(t, fmt.Sprint(got.Notes), name, document)
		}
	}
	const document = head + "paths: {/a: {get: {security: [], x-kong-plugin-acl: {}}}}"
	for scope, want := range map[string]string{"": "no token needed", "staff": "staff"} {
		got, err := Convert(document, func(Heading) map[string]string { return map[string]string{"x-kong-plugin-acl": scope} })
		require.NoError(t, err)
		assert.Equal(t, "GET /a: "+want, got.summarize())
	}
}

func TestAnExtensionThatKeepsNobodyOutClosesNothing(t *testing.T) {
	t.Parallel()
	for _, extension := range []string{
		"x-amazon-apigateway-integration: {requestParameters: {integration.request.header.Authorization: a}}",
		"x-google-backend: {address: 'https://a.example', jwt_audience: a}",
		"x-ms-examples: {Create a role: {$ref: ./role.json}}",
		"x-wso2-cors: {accessControlAllowOrigins: ['*']}",
		"x-tyk-api-gateway: {server: {authentication: {enabled: false, securitySchemes: {jwt: {source: a}}}}}",
		"x-zuplo-route: {corsPolicy: none, policies: {inbound: []}}",
		"x-kusk: {disabled: false}",
		"x-apisix-status: 1",
	} {
		got := mustConvert(t, head+"paths: {/a: {get: {security: [], "+extension+"}}}")
		assert.Equal(t, "GET /a: no token needed", got.summarize(), extension)
	}
}

func TestAStandInOpensOnlyItsOwnPlugin(t *testing.T) {
	t.Parallel()
	const document = head + `paths: {/a: {get: {security: [], x-apisix-plugins: {key-auth: {}}},
  put: {security: [], x-apisix-plugins: {key-auth: {}, ip-restriction: {}}}}}`
	got, err := Convert(document, func(Heading) map[string]string { return map[string]string{"x-apisix-plugins.key-auth": "staff"} })
	require.NoError(t, err)
	assert.Equal(t, "GET /a: staff; PUT /a: closed to all", got.summarize())
}

func TestTheLossOfADefaultVersionIsReported(t *testing.T) {
	t.Parallel()
	assert.Contains(t, fmt.Sprint(mustConvert(t, project+"  isDefaultVersion: true").Notes), "get 404")
	assert.NotContains(t, fmt.Sprint(mustConvert(t, project+"  isDefaultVersion: false").Notes), "isDefaultVersion")
}

func TestAnOperationThatItsProjectGuardsIsNotReportedAsPublic(t *testing.T) {
	t.Parallel()
	withoutOperations, _, _ := strings.Cut(project, "  operations:")

	for authType, isPublic := range map[string]bool{"None": true, "Application": false} {
		definition := head + "paths: {/menu: {get: {security: [], x-auth-type: " + authType + "}}}"
		document, err := AttachDefinition(withoutOperations, func(string) ([]byte, error) { return []byte(definition), nil })
		require.NoError(t, err)

		notes := fmt.Sprint(mustConvert(t, document).Notes)
		assert.Equal(t, isPublic, strings.Contains(notes, "needs no token"), "%s: %s", authType, notes)
	}
}

func TestALimitToHTTPSIsReported(t *testing.T) {
	t.Parallel()
	assert.Contains(t, fmt.Sprint(mustConvert(t, project+"  transport: [https]").Notes), "data.transport")
	assert.NotContains(t, fmt.Sprint(mustConvert(t, project+"  transport: [http, https]").Notes), "data.transport")
}

var badDocuments = map[string]string{
	"":                       "line 1: this is neither",
	"a: b\n c: d":            "line 2: this is not valid YAML",
	"{\"a\":\n{\"b\": tru}}": "line 2, /a/b: this is not valid JSON",
	`{"a":1`:                 "this is not valid JSON",
	`{"a":1} {}`:             "a second document",
	head + "---\n" + head:    "a second document",
	"openapi: 4.0.0":         "line 1, openapi:",

	head + "paths: {}":                                        "line 5, paths: the document has no operations",
	head + "paths: {a: {get: {}}}":                            "line 5, paths.a: a path must",
	head + "paths: {'/{a': {get: {}}}":                        "line 5, paths./{a.get:",
	head + "paths: {/../a: {get: {}}}":                        "line 5, paths./../a.get:",
	head + "paths: {/a: {get: {}, security: []}}":             "paths./a.security: a path has no such member",
	head + "paths: {/a: {get: {},\n get: {}}}":                "line 6, paths./a.get: the field appears twice",
	head + "paths: {/a: {get: {security: null}}}":             "get.security: a value is missing",
	head + "paths: {/a: {get: {security: [null]}}}":           "get.security[0]: a value is missing",
	head + "paths: {/a: {get: {security: {}}}}":               "get.security: this must be a list",
	head + "paths: {/a: {get: {security: [o: a]}}}":           "get.security[0].o: this must be a list",
	head + "paths: {/a: {get: {security: [x: []]}}}":          "get.security[0].x: the document does not define",
	head + "paths: {/a: {$ref: '#/paths/~1a'}}":               "paths./a: the references form a loop",
	head + "paths: {/a: {$ref: '#/none'}}":                    "paths./a.$ref: the document has no object",
	head + "paths: &p {<<: *p}":                               "line 5",
	strings.Replace(project, "verb: GET", "verb: PUBLISH", 1): "line 14, data.operations[0].verb:",
}

func TestABadDocumentNamesThePlace(t *testing.T) {
	t.Parallel()
	for document, want := range badDocuments {
		_, err := convert(document)
		assert.ErrorContains(t, err, want, document)
	}
}

func TestBombsAreBounded(t *testing.T) {
	t.Parallel()
	laughs := head + "x-0: &n0 {get: {}}\n"
	for i := range 20 {
		laughs += fmt.Sprintf("x-%d: &n%[1]d {<<: [%s]}\n", i+1, strings.Repeat(fmt.Sprintf("*n%d ,", i), 9))
	}
	assert.Equal(t, "GET /a: any valid token", mustConvert(t, laughs+"paths: {/a: *n20}").summarize())
	wide := fmt.Sprintf("x-r: &r {o: [%s]}\npaths: {/a: {get: {security: [%s]}}}", strings.Repeat("a,", 5000), strings.Repeat("*r ,", 5000))
	for want, document := range map[string]string{
		"too many values": head + wide,
		"too large":       "[" + strings.Repeat("a,", maxValues/2) + "]",
		"not valid YAML":  strings.Repeat("[", 100_000),
		"not valid JSON":  strings.Repeat(`{"a":`, 100_000),
	} {
		_, err := convert(document)
		assert.ErrorContains(t, err, want)
	}
}

func TestMergeKeepsWhatWasSetByHand(t *testing.T) {
	t.Parallel()
	withScope := func(scope string) Definition {
		d := Definition{Settings: map[string]string{"version": scope}, Operations: []match.Operation{{Path: "/other"}}}
		if scope != "" {
			d.Operations = append(d.Operations, match.Operation{Path: "/a", Scopes: []string{scope}})
		}
		return d
	}
	for _, tt := range []struct{ last, stored, document, want, action string }{
		{"", "", "a", "a", "add"}, {"a", "a", "b", "b", "change"}, {"a", "a", "", "", "remove"},
		{"", "own", "", "own", "keep"}, {"a", "own", "b", "own", "keep"}, {"a", "own", "", "own", "keep"}, {"a", "", "a", "", "keep"},
	} {
		in := Import{Stored: withScope(tt.stored), Document: withScope(tt.document)}
		in.Baseline = Merge(Import{Stored: withScope(""), Document: withScope(tt.last)}).Baseline
		got := Merge(in)
		assert.Equal(t, withScope(tt.want), got.Definition, "%+v", tt)
		assert.Contains(t, got.Changes, Change{tt.action, "operation", "* /a", tt.stored, tt.document})
		again := Merge(Import{Stored: got.Definition, Document: in.Document, Baseline: got.Baseline})
		assert.Equal(t, got.Definition, again.Definition, "%+v again", tt)
		in.Overwrite = true
		assert.Equal(t, in.Document.Operations, Merge(in).Operations, "%+v overwritten", tt)
	}
}

func FuzzConvert(f *testing.F) {
	for document := range badDocuments {
		f.Add(document)
	}
	f.Add(project)
	f.Add(documented)
	f.Add(head + "servers: [url: 'http://h/v1']\npaths: {'/{a=b/*}:c': {get: {security: [o: [a, b], key: []]}}}")
	f.Fuzz(func(t *testing.T, document string) {
		got, err := convert(document)
		if err != nil {
			return
		}
		assert.NotEmpty(t, got.Operations)
		for _, r := range got.Operations {
			assert.NoError(t, r.Check())
		}
		if d := got.Document(room); d != nil && d.Document != nil {
			download(t, document, "https://api.example")
		}
	})
}
