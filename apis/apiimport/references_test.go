package apiimport

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/match"
)

const (
	validHead = "openapi: 3.0.3\ninfo: {title: Rows, version: '1'}\n"
	answers   = "responses: {200: {description: OK}}"
)

func readTexts(texts map[string]string) ReadFunc {
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return ReadFrom(files)
}

func mustAttach(t *testing.T, document string, files map[string]string) string {
	t.Helper()
	whole, err := AttachFiles("openapi.yaml", document, readTexts(files))
	require.NoError(t, err)
	return whole
}

// loadDownload returns the download of a stored document, which another implementation of OpenAPI must find valid.
func loadDownload(t *testing.T, stored []byte, operations ...match.Operation) (*openapi3.T, string) {
	t.Helper()
	packed, err := PrepareDownload(stored, Served{Operations: operations, TokenServer: TokenServer{TokenURL: "https://id.example/token"}})
	require.NoError(t, err)
	text, err := Unpack(packed)
	require.NoError(t, err)

	document, err := openapi3.NewLoader().LoadFromData(text)
	require.NoError(t, err, string(text))
	require.NoError(t, document.Validate(t.Context()), string(text))
	return document, string(text)
}

func TestADocumentInSeveralFilesBecomesOne(t *testing.T) {
	t.Parallel()
	const document = validHead + `paths:
  /rows: {$ref: paths/rows.json}
  /rows/{id}: {summary: Beside, $ref: 'paths/one%20row.yaml#/item'}
components:
  schemas: {$ref: schemas/index.yaml}
  securitySchemes: {o: {$ref: './common.yaml#/oauth'}}
`
	got := mustConvert(t, mustAttach(t, document, map[string]string{
		"paths/rows.json": "\ufeff" + `{"get": {"security": [{"o": ["read"]}], "description": {"$ref": "../rows.md"},
			"x-codeSamples": {"$ref": "missing.yaml"}, "responses": {"200": {"$ref": "../common.yaml#/rows"}}}}`,
		"paths/one row.yaml": "id: {name: id, in: path, required: true, schema: {type: integer}}\n" +
			"item:\n  parameters: [$ref: '#/id']\n  put: {security: [], " + answers + "}",
		"common.yaml": `
oauth: {type: oauth2, flows: {clientCredentials: {tokenUrl: 'https://other.example', scopes: {read: Read}}}}
rows: {description: Rows, content: {application/json: {schema: {$ref: schemas/row.yaml}, example: {$ref: example.json}}}}`,
		"schemas/index.yaml": "Line: {$ref: row.yaml}\ncell: {type: string}",
		"schemas/row.yaml": `{type: object, example: {$ref: 'https://a.example/data'}, discriminator: {propertyName: k, mapping: {c: cell.yaml}},
			properties: {default: {$ref: cell.yaml}, next: {$ref: '../openapi.yaml#/components/schemas/Line'}}}`,
		"schemas/cell.yaml": "{type: object, description: A cell, properties: {row: {$ref: row.yaml}}}",
		"example.json":      `{"k": "c"}`,
		"rows.md":           "All *rows*: {",
	}))
	assert.Equal(t, "GET /rows: read; PUT /rows/{id}: no token needed", got.summarize())
	assert.Contains(t, got.Notes, Note{
		Line: 4, Place: "in paths/one row.yaml paths./rows/{id}.put", Detail: "the document makes this operation public, so it needs no token",
	})

	served, text := loadDownload(t, got.Document(room).Document, got.Operations...)
	list := served.Paths.Value("/rows").Get
	content := list.Responses.Value("200").Value.Content["application/json"]
	assert.Equal(t, "All *rows*: {", list.Description)
	assert.Equal(t, "#/components/schemas/Line", content.Schema.Ref)
	assert.Equal(t, map[string]any{"k": "c"}, content.Example)
	assert.Equal(t, "A cell", content.Schema.Value.Properties["default"].Value.Description)
	assert.Contains(t, text, `"c": "#/components/schemas/cell_2"`)
	assert.Contains(t, text, `"$ref": "https://a.example/data"`)
	assert.Equal(t, "Beside", served.Paths.Value("/rows/{id}").Summary)
	assert.NotContains(t, text, "other.example")
}

func TestVersion2GetsItsOwnSections(t *testing.T) {
	t.Parallel()
	const document = "swagger: '2.0'\npaths: {/a: {get: {responses: {200: {schema: {$ref: Row.json}, headers: {h: {$ref: h.json}}}}}}}"
	got := download(t, mustAttach(t, document, map[string]string{"Row.json": `{"type": "object"}`, "h.json": `{"type": "string"}`}), "")
	assert.Contains(t, got, `{"schema":{"$ref":"#/definitions/Row"},"headers":{"h":{"type":"string"}}}`)
	assert.Contains(t, got, `"definitions":{"Row":{"type":"object"}}`)
}

func TestAReferenceThatCannotBeReadFailsTheImport(t *testing.T) {
	t.Parallel()
	outer := t.TempDir()
	folder := filepath.Join(outer, "api")
	require.NoError(t, os.Mkdir(folder, 0o700))
	for name, text := range map[string]string{
		"outside.yaml": "{}", "api/.env": "{}", "api/latin.yaml": "a: \xfc",
		"api/up.yaml": "\n$ref: ../outside.yaml", "api/loop.yaml": "$ref: loop.yaml",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(outer, name), []byte(text), 0o600))
	}
	require.NoError(t, os.Symlink("../outside.yaml", filepath.Join(folder, "link.yaml")))

	for ref, want := range map[string]string{
		"../outside.yaml":                    `"../outside.yaml" is outside the document's folder, and is not read; bundle`,
		filepath.Join(outer, "outside.yaml"): `outside.yaml" is outside`,
		"https://a.example/row.json":         `"https://a.example/row.json" is outside`,
		"up.yaml":                            `"../outside.yaml" is outside`,
		"link.yaml":                          `"link.yaml" cannot be read: it leads to a hidden place or out of the document's folder`,
		"none.yaml":                          `the file "none.yaml" cannot be read`,
		".env":                               `the file ".env" is hidden`,
		"latin.yaml":                         "line 1 is not UTF-8",
		"loop.yaml#/a":                       "loop",
		"loop.yaml":                          "loop",
	} {
		for _, place := range []string{"{$ref: '%s'}", "{get: {parameters: [schema: {$ref: '%s'}]}}"} {
			document := validHead + "paths: {/a: " + fmt.Sprintf(place, ref) + "}"
			_, err := AttachFiles("openapi.yaml", document, ReadBelow(folder))
			assert.ErrorContains(t, err, want, document)

			_, err = convert(document)
			assert.ErrorContains(t, err, filepath.Base(strings.TrimSuffix(ref, "#/a")), "without its files")
			assert.ErrorContains(t, err, "bundle the document")
		}
	}
}

func TestAProjectsDefinitionMayHaveSeveralFiles(t *testing.T) {
	t.Parallel()
	withoutOperations, _, _ := strings.Cut(project, "  operations:")
	document, err := AttachDefinition(withoutOperations, readTexts(map[string]string{
		"Definitions/swagger.yaml": head + "paths: {/a: {$ref: a.yaml}}", "Definitions/a.yaml": "get: {security: [o: [bake]]}",
	}))
	require.NoError(t, err)
	assert.Equal(t, "GET /a: bake", mustConvert(t, document).summarize())
}

func TestLoopsOfSchemasStayAsSmallAsTheirFiles(t *testing.T) {
	t.Parallel()
	const count = 3000
	files := map[string]string{}
	for i := range count {
		files[fmt.Sprintf("%d/s.yaml", i)] = fmt.Sprintf("properties: {a: {$ref: ../%d/s.yaml}, b: {$ref: ../%[1]d/s.yaml}}", (i+1)%count)
	}
	got := download(t, mustAttach(t, validHead+"paths: {/a: {get: {parameters: [schema: {$ref: 0/s.yaml}]}}}", files), "")
	assert.Equal(t, count, strings.Count(got, `"properties"`))
}

func TestClosingAnOperationBreaksNoReference(t *testing.T) {
	t.Parallel()
	got := mustConvert(t, validHead+`x-shared: {page: {name: page, in: query, schema: {type: integer}}}
paths:
  /admin:
    get:
      operationId: gone-1
      description: gone-2
      parameters: [{name: limit, in: query, schema: {$ref: '#/components/schemas/Limit'}}]
      responses:
        200:
          description: gone-3
          content:
            application/json:
              schema: {title: Tree, properties: {next: {$ref: '#/paths/~1admin/get/responses/200/content/application~1json/schema'}}}
        201: {description: gone-4, content: {application/json: {schema: {$ref: '#/components/schemas/Cat'}}}}
  /rows:
    get:
      parameters: [$ref: '#/paths/~1admin/get/parameters/0', {$ref: '#/x-shared/page', required: true}]
      responses:
        200:
          description: Rows
          links: {a: {operationId: gone-1}, b: {operationRef: '#/paths/~1admin/get'}, c: {operationRef: '#/paths/~1rows/get'}}
          content: {application/json: {schema: {$ref: '#/paths/~1admin/get/responses/200/content/application~1json/schema'}}}
components:
  schemas:
    Limit: {type: integer, maximum: 7}
    Pet: {type: object, discriminator: {propertyName: kind, mapping: {cat: Cat, dog: gone-5.yaml}}}
    Cat: {type: object}
`)
	assert.Contains(t, fmt.Sprint(got.Notes), "this value of a discriminator leads to no schema")
	stored := got.Document(room).Document
	loadDownload(t, stored, got.Operations...)

	served, text := loadDownload(t, stored, match.Operation{Method: "GET", Path: "/admin", Closed: true}, match.Operation{Path: "/rows"})
	rows := served.Paths.Value("/rows").Get
	answer := rows.Responses.Value("200").Value
	assert.InDelta(t, 7, *rows.Parameters.GetByInAndName("query", "limit").Schema.Value.Max, 0)
	assert.True(t, rows.Parameters.GetByInAndName("query", "page").Required)
	assert.Equal(t, "Tree", answer.Content["application/json"].Schema.Value.Properties["next"].Value.Title)
	assert.Len(t, answer.Links, 1)
	assert.Contains(t, served.Components.Schemas, "Cat")
	assert.NotContains(t, text, "admin")
	assert.NotContains(t, text, "gone-")
}

func TestAStoredDocumentWithBrokenReferencesIsServedValid(t *testing.T) {
	t.Parallel()
	var stored bytes.Buffer
	packer := gzip.NewWriter(&stored)
	_, err := packer.Write([]byte(`{"openapi": "3.0.3", "info": {"title": "Rows", "version": "1"}, "paths": {
		"/rows": {"$ref": "paths/rows.json"},
		"/rows/{id}": {"put": {"summary": "Kept", "parameters": [{"$ref": "id.json"}, {"$ref": "#/components/parameters/loop"}],
			"requestBody": {"content": {"application/json": {"schema": {"$ref": "./row.json"}}}}, "responses": {"200": {"$ref": "#/x-ok"}}}}},
		"components": {"parameters": {"loop": {"$ref": "#/components/parameters/loop"}}}}`))
	require.NoError(t, err)
	require.NoError(t, packer.Close())

	served, text := loadDownload(t, stored.Bytes(),
		match.Operation{Method: "GET", Path: "/rows"}, match.Operation{Method: "PUT", Path: "/rows/{id}"},
		match.Operation{Method: "DELETE", Path: "/rows/{row}"}, match.Operation{Method: "GET", Path: "/by-hand/{name}"},
		match.Operation{Method: "GET", Path: "/closed", Closed: true},
	)
	assert.NotContains(t, text, "$ref")
	assert.ElementsMatch(t, []string{"/rows", "/rows/{id}", "/by-hand/{name}"}, served.Paths.InMatchingOrder())
	assert.Equal(t, "Kept", served.Paths.Value("/rows/{id}").Put.Summary)
	assert.NotNil(t, served.Paths.Value("/rows/{id}").Delete)
}

func TestASchemaThatIsFoundByNameKeepsItsReferences(t *testing.T) {
	t.Parallel()
	got := download(t, `openapi: 3.1.0
paths: {/a: {get: {parameters: [schema: {$ref: 'https://a.example/row'}]}}}
components: {schemas: {Row: {$id: 'https://a.example/row', $anchor: top, items: {$ref: '#top'}}}}`, "")
	assert.Contains(t, got, `{"$ref":"https://a.example/row"}`)
	assert.Contains(t, got, `{"$ref":"#top"}`)
}

func TestDecomposedAccentsGiveTheSameName(t *testing.T) {
	t.Parallel()
	assert.Equal(t, "vu\u00e9-f\u00f6", SuggestName("Vue\u0301 Fo\u0308"))
}
