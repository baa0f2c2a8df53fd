package apiimport

import (
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func TestADownloadAsksForWhatGatewaysDo(t *testing.T) {
	t.Parallel()
	const document = validHead + `security: [b: []]
paths:
  /k: {get: {` + answers + `}}
  /same: {get: {security: [p: [write, read]], ` + answers + `}}
  /changed: {get: {security: [o: [read]], ` + answers + `}}
  /opened: {get: {security: [o: [read]], ` + answers + `}}
  /guarded: {get: {security: [], ` + answers + `}}
  /files/a: {get: {` + answers + `}}
components:
  securitySchemes:
    b: {type: http, scheme: basic}
    o: {type: oauth2, flows: {clientCredentials: {tokenUrl: /t, scopes: {read: Read}}}}
    p: {type: oauth2, flows: {clientCredentials: {tokenUrl: /t, scopes: {read: Read, write: Write}}}}
`
	served, _ := loadDownload(t, mustConvert(t, document).Document(room).Document,
		match.Operation{Method: "GET", Path: "/k", Scopes: []string{"read"}},
		match.Operation{Method: "GET", Path: "/same", ScopeSets: [][]string{{"read", "write"}}},
		match.Operation{Method: "GET", Path: "/changed", Scopes: []string{"admin", "audit"}},
		match.Operation{Method: "GET", Path: "/opened", Public: true},
		match.Operation{Method: "GET", Path: "/guarded"},
		match.Operation{Method: "GET", Path: "/by-hand", Scopes: []string{"read"}},
		match.Operation{Path: "/files/*", Scopes: []string{"files"}},
	)

	for path, want := range map[string]openapi3.SecurityRequirements{
		"/k": {{"o": {"read"}}}, "/same": {{"p": {"write", "read"}}}, "/changed": {{"o": {"admin"}}, {"o": {"audit"}}},
		"/opened": {}, "/guarded": {{"o": {}}}, "/by-hand": {{"o": {"read"}}}, "/files/a": {{"o": {"files"}}},
	} {
		assert.Equal(t, &want, served.Paths.Value(path).Get.Security, path)
	}
	assert.EqualValues(t, map[string]string{"read": "Read", "admin": "", "audit": "", "files": ""},
		served.Components.SecuritySchemes["o"].Value.Flows.ClientCredentials.Scopes)
}

func TestADownloadGetsASchemeForTokensIfItHasNone(t *testing.T) {
	t.Parallel()
	const paths = "paths: {/k: {get: {security: [oauth: []]}}}\n"
	rule := match.Operation{Method: "GET", Path: "/k", Scopes: []string{"read"}}

	got := download(t, validHead+paths+"components: {securitySchemes: {oauth: {type: http, scheme: basic}}}", "", rule)
	assert.Contains(t, got, `"security":[{"oauth_":["read"]}]`)
	assert.Contains(t, got, `"oauth_":{"type":"oauth2","flows":{"clientCredentials":{"tokenUrl":"https://id.example/token",`+
		`"scopes":{"read":""}}}}`)

	rule.UsersOnly = true
	got = download(t, "swagger: '2.0'\n"+paths+"securityDefinitions: {oauth: {type: basic}}", "", rule)
	assert.Contains(t, got, `"oauth_":{"type":"oauth2","flow":"accessCode","authorizationUrl":"https://id.example/authorize",`+
		`"tokenUrl":"https://id.example/token","scopes":{"read":""}}`)
}
