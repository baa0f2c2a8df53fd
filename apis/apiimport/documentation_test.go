package apiimport

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/match"
)

const room = 1 << 20

const documented = `# deploy with the password secret-1
openapi: 3.0.3
info:
  title: Orders
  version: '1'
  contact: {name: Order team, email: orders@example.com, url: 'javascript:alert(1)'}
externalDocs: {url: 'https://docs.example/orders?v=1#start'}
servers: [{url: 'https://root:secret-2@secret-3.internal/v1'}]
x-kong-plugin-key-auth: {config: {key: secret-4}}
x-wso2-production-endpoints: {urls: ['https://secret-5.internal']}
paths:
  /orders/{id}:
    servers: [{url: 'https://secret-6.internal/v1'}]
    parameters: [{$ref: '#/components/parameters/id'}, {name: full, in: query}]
    put: &put
      summary: Change an order
      deprecated: true
      parameters: [{name: full, in: query, required: true, schema: {type: boolean, default: false}, x-backend: secret-7}, {$ref: '#/none'}]
      requestBody: {content: {application/xml: {}, application/json: {schema: {$ref: '#/components/schemas/Order'}}}}
      x-amazon-apigateway-integration: {credentials: secret-8}
      responses: {200: {headers: {x-rate-limit: {schema: {maximum: 10}}}}, x-other: secret-9}
    get: {<<: *put, summary: [no, text]}
components:
  parameters:
    id: {name: id, in: path, required: true, description: The *number*, schema: {type: [integer, 'null']}, example: 7}
  schemas:
    Order:
      example: {servers: [a]}
      properties: {servers: {nullable: true}, properties: {x-google-backend: secret-10, x-note: secret-11, x-nullable: true}}
`

func download(t *testing.T, document, address string, operations ...match.Operation) string {
	t.Helper()
	served := Served{Address: address, Context: "/base", Operations: operations, TokenServer: TokenServer{
		TokenURL: "https://id.example/token", AuthorizationURL: "https://id.example/authorize",
	}}
	packed, err := PrepareDownload(mustConvert(t, document).Document(room).Document, served)
	require.NoError(t, err)
	text, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	var out strings.Builder
	_, err = io.Copy(&out, text)
	require.NoError(t, err)

	var compact strings.Builder
	for word := range strings.FieldsSeq(out.String()) {
		compact.WriteString(word)
	}
	require.True(t, json.Valid([]byte(out.String())), out.String())
	return compact.String()
}

func TestOperationsKeepTheirSummaries(t *testing.T) {
	t.Parallel()
	got := mustConvert(t, documented)
	docs, err := ParseOperationDocs(got.Document(room).Operations)
	require.NoError(t, err)
	want := OperationDoc{Summary: "Change an order", Deprecated: true}
	assert.Equal(t, want, docs.Find("PUT", "/orders/{number}"))
	want.Summary = ""
	assert.Equal(t, want, docs.Find("GET", "/orders/{id}"))
	for name, want := range map[string]string{
		"contact_name": "Order team", "contact_email": "orders@example.com", "contact_url": "", "address": "",
		"documentation_url": "https://docs.example/orders?v=1#start", "title": "Orders",
	} {
		assert.Equal(t, want, got.Settings[name], name)
	}
}

func TestADownloadNamesNoBackend(t *testing.T) {
	t.Parallel()
	got := download(t, documented, "https://api.example/v1")
	assert.NotContains(t, got, "secret")
	for _, want := range []string{
		`"servers":[{"url":"https://api.example/v1"}]`, `"x-rate-limit":{"schema":{"maximum":10}}`, `"example":{"servers":["a"]}`,
		`"servers":{"nullable":true}`, `"properties":{"x-nullable":true}`, `"version":"1"`,
	} {
		assert.Contains(t, got, want)
	}
	const swagger = `{"swagger": "2.0", "host": "secret.internal", "paths": {"/a": {"get": {"deprecated": true, "x": [1.5, "2", null]}}}}`
	assert.Equal(t, `{"swagger":"2.0","paths":{"/a":{"get":{"deprecated":true,"x":[1.5,"2",null]}}},`+
		`"basePath":"/v1","host":"api.example","schemes":["https"]}`, download(t, swagger, "https://api.example/v1"))
	assert.Contains(t, download(t, swagger, ""), `"basePath":"/base"}`)
	assert.Nil(t, mustConvert(t, project).Document(room), "an api.yaml has its backend's credentials")
}

func TestADownloadKeepsEveryMemberOfAnExample(t *testing.T) {
	t.Parallel()
	const value = `{"servers":["a"],"server":"b","x-id":1}`
	for _, response := range []string{
		`{"content":{"application/json":{"schema":{"examples":[` + value + `]}}}}`,
		`{"content":{"application/json":{"schema":{"default":` + value + `}}}}`,
		`{"content":{"application/json":{"examples":{"one":{"dataValue":` + value + `}}}}}`,
		`{"content":{"application/json":{"schema":{"x-examples":{"one":` + value + `}}}}}`,
		`{"examples":{"application/json":` + value + `}}`,
	} {
		document := `{"openapi":"3.1.0","paths":{"/a":{"get":{"responses":{"200":` + response +
			`,"default":{"x-backend":"secret","links":{"next":{"server":{"url":"https://secret.internal"}}}}}}}}}`
		got := download(t, document, "")
		assert.Contains(t, got, value, response)
		assert.NotContains(t, got, "secret")
	}
}

func TestADownloadHasOnlyWhatGatewaysServe(t *testing.T) {
	t.Parallel()
	const document = `openapi: 3.2.0
paths:
  /z/{id}: {summary: Kept, get: {}, delete: {}, additionalOperations: {COPY: {}, LINK: {}}}
  /removed: {get: {}, parameters: []}
  /files/{path+}: {get: {}}
  /files/private: {get: {}}
  /alias: {$ref: '#/paths/~1z~1%7Bid%7D'}
`
	got := download(t, document, "",
		match.Operation{Method: "GET", Path: "/z/{name}", Scopes: []string{"read"}, UsersOnly: true},
		match.Operation{Method: "DELETE", Path: "/z/{name}", Closed: true},
		match.Operation{Method: "COPY", Path: "/z/{name}"},
		match.Operation{Method: "*", Path: "/files/*"},
		match.Operation{Method: "*", Path: "/files/private", Closed: true},
		match.Operation{Method: "DELETE", Path: "/alias"},
	)
	assert.Equal(t, `{"openapi":"3.2.0","paths":{"/z/{id}":{"summary":"Kept","get":{"security":[{"oauth":["read"]}]},`+
		`"additionalOperations":{"COPY":{}}},`+
		`"/files/{path+}":{"get":{}},"/alias":{"summary":"Kept","delete":{},"additionalOperations":{}}},`+
		`"components":{"securitySchemes":{"oauth":{"type":"oauth2","flows":{`+
		`"clientCredentials":{"tokenUrl":"https://id.example/token","scopes":{"read":""}},`+
		`"authorizationCode":{"authorizationUrl":"https://id.example/authorize","tokenUrl":"https://id.example/token",`+
		`"scopes":{"read":""}}}}}},"servers":[{"url":"/base"}]}`, got)
}

func TestADocumentThatIsTooLargeImportsWithoutItsDownload(t *testing.T) {
	t.Parallel()
	bomb := "\ntags: [&a0 [" + strings.Repeat("x", 1000) + "]"
	for i := range 40 {
		bomb += fmt.Sprintf(", &a%d [*a%d, *a%[2]d]", i+1, i)
	}
	for document, room := range map[string]int{documented: 400, documented + bomb + "]": room} {
		got := mustConvert(t, document).Document(room)
		assert.Empty(t, got.Document)
		assert.NotEmpty(t, got.Operations)
		assert.Contains(t, fmt.Sprint(got.Notes), "cannot read or download the document (it is too large)")
	}
}

func TestDownloadLacksWhatOnlyClosedOperationsUse(t *testing.T) {
	const document = `
openapi: 3.0.3
info: {title: Shop, version: '1'}
tags: [{name: orders}, {name: staff, description: gone-1}, {name: introduction}]
paths:
  /orders:
    get: {tags: [orders], responses: {200: {$ref: '#/components/responses/Order'}}}
  /internal:
    post: {tags: [staff, orders], responses: {200: {$ref: '#/components/responses/Payroll'}, 201: {$ref: '#/components/responses/Order'}}}
components:
  responses:
    Order: {description: kept-1}
    Payroll: {description: gone-2, content: {application/json: {schema: {$ref: '#/components/schemas/Salary'}}}}
  schemas:
    Salary: {description: gone-3, properties: {next: {$ref: '#/components/schemas/Salary'}, sum: {$ref: '#/components/schemas/Money'}}}
    Money: {description: kept-2}
    Refund: {description: kept-3, allOf: [{$ref: '#/components/schemas/Money'}]}
`
	got := download(t, document, "", match.Operation{Path: "/orders"}, match.Operation{Path: "/internal", Closed: true})

	assert.NotContains(t, got, "gone-")
	assert.Equal(t, 3, strings.Count(got, "kept-"), got)
	assert.Contains(t, got, `"tags":[{"name":"orders"},{"name":"introduction"}]`)
}

func TestDownloadSendsClientsToOurTokenServer(t *testing.T) {
	for _, document := range []string{`
openapi: 3.0.3
info: {title: Shop, version: '1'}
paths: {/orders: {get: {}}}
components:
  securitySchemes:
    linked: {$ref: '#/components/securitySchemes/oauth'}
    openid: {type: openIdConnect, openIdConnectUrl: 'https://other.example/discovery'}
    oauth:
      type: oauth2
      flows:
        authorizationCode: {authorizationUrl: 'https://other.example/a', tokenUrl: 'https://other.example/t', refreshUrl: /r, scopes: {}}
`, `
swagger: '2.0'
info: {title: Shop, version: '1'}
paths: {/orders: {get: {}}}
securityDefinitions:
  oauth: {type: oauth2, flow: accessCode, authorizationUrl: 'https://other.example/a', tokenUrl: 'https://other.example/t', scopes: {}}
`} {
		got := download(t, document, "")
		assert.NotContains(t, got, "other.example")
		assert.Contains(t, got, `"authorizationUrl":"https://id.example/authorize","tokenUrl":"https://id.example/token"`)
	}
}

func TestUnquotedVersionsAndTitlesAreServedAsStrings(t *testing.T) {
	t.Parallel()
	const paths = "\npaths: {/a: {get: {}}}"
	assert.Contains(t, download(t, "openapi: 3.0\ninfo: {title: 2048, version: 1.10}"+paths, ""),
		`{"openapi":"3.0","info":{"title":"2048","version":"1.10"}`)
	assert.Contains(t, download(t, "swagger: 2.0\ninfo: {title: true, version: 1.0}"+paths, ""),
		`{"swagger":"2.0","info":{"title":"true","version":"1.0"}`)
}
