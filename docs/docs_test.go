package docs

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

func newFiles(root, area string) fs.FS {
	return fstest.MapFS{
		rootFile:            {Data: []byte(root)},
		"openapi/area.yaml": {Data: []byte(area)},
		"openapi/common.yaml": {Data: []byte(`
x-invalid: {description: Invalid}
components: {schemas: {Name: {type: string}, Unused: {type: string}}}`)},
	}
}

func TestBundleKeepsComponentsAndCopiesTheRest(t *testing.T) {
	t.Parallel()
	document, err := bundle(newFiles(`paths: {/a: {$ref: 'openapi/area.yaml#/paths/~1a'}}`, `
paths:
  /a:
    get:
      responses:
        '200': {content: {application/json: {schema: {$ref: '#/components/schemas/Tree'}}}}
        '400': {$ref: 'common.yaml#/x-invalid'}
        '404': {description: No such tree}
components:
  schemas:
    Tree:
      properties:
        $ref: {$ref: 'common.yaml#/components/schemas/Name'}
        children: {type: array, items: {$ref: '#/components/schemas/Tree'}}
        parents: {$ref: '#/components/schemas/Tree/properties/children'}`))
	require.NoError(t, err)

	assert.JSONEq(t, `{
		"paths": {"/a": {"get": {"responses": {
			"200": {"content": {"application/json": {"schema": {"$ref": "#/components/schemas/Tree"}}}},
			"400": {"description": "Invalid"},
			"404": {"description": "No such tree"}}}}},
		"components": {"schemas": {
			"Name": {"type": "string"},
			"Tree": {"properties": {
				"$ref": {"$ref": "#/components/schemas/Name"},
				"children": {"type": "array", "items": {"$ref": "#/components/schemas/Tree"}},
				"parents": {"type": "array", "items": {"$ref": "#/components/schemas/Tree"}}}}}}}`, string(document))
}

func TestBundleRejectsBadReferences(t *testing.T) {
	t.Parallel()
	for area, want := range map[string]string{
		`a: {$ref: 'common.yaml#/x-eror'}`: `openapi/area.yaml: $ref common.yaml#/x-eror: there is no object "x-eror"`,
		`a: {$ref: 'other.yaml#/a'}`:       "openapi/other.yaml: file does not exist",
		`a: {b: {$ref: '#/a'}}`:            "only a named component may contain itself",
		`a: [`:                             "parse openapi/area.yaml",
		`{a: {oneOf: [$ref: 'common.yaml#/components/schemas/Name', $ref: '#/components/schemas/Name']}, components: {schemas: {Name: {}}}}`: "openapi/common.yaml has a component of the same name",
	} {
		_, err := bundle(newFiles(`a: {$ref: 'openapi/area.yaml#/a'}`, area))
		assert.ErrorContains(t, err, want)
	}
}

func TestAnotherToolReadsTheFilesAsTheyAre(t *testing.T) {
	t.Parallel()
	loader := openapi3.NewLoader()
	loader.IsExternalRefsAllowed = true

	document, err := loader.LoadFromFile(rootFile)
	require.NoError(t, err)
	assert.NoError(t, document.Validate(t.Context(), openapi3.AllowExtraSiblingFields("description")))
}

// readAreas returns the files in openapi/ by their path.
func readAreas(t *testing.T) map[string]*yaml.Node {
	t.Helper()
	files, err := fs.Glob(sources, "openapi/*.yaml")
	require.NoError(t, err)

	areas := map[string]*yaml.Node{}
	for _, file := range files {
		text, err := sources.ReadFile(file)
		require.NoError(t, err)
		var area yaml.Node
		require.NoError(t, yaml.Unmarshal(text, &area), file)
		areas[file] = &area
	}
	return areas
}

func TestTheDocumentHasAllThatTheAreasDescribe(t *testing.T) {
	t.Parallel()
	type contents struct {
		Paths      object
		Components map[string]object
	}
	document, err := OpenAPI()
	require.NoError(t, err)
	var whole contents
	require.NoError(t, json.Unmarshal(document, &whole))

	for file, node := range readAreas(t) {
		var area contents
		require.NoError(t, node.Decode(&area), file)
		for path := range area.Paths {
			assert.NotNil(t, whole.Paths[path], "%s: list %s in openapi.yaml", file, path)
		}
		for kind, named := range area.Components {
			for name := range named {
				assert.NotNil(t, whole.Components[kind][name], "%s: nothing refers to %s/%s", file, kind, name)
			}
		}
	}
}

// Properties that say little, such as a name of type string or a time "In seconds", are equal by chance.
func TestNoDescribedPropertyIsWrittenTwice(t *testing.T) {
	t.Parallel()
	const fewestWords = 4
	places := map[string]string{}

	var visit func(file string, n *yaml.Node)
	visit = func(file string, n *yaml.Node) {
		for i, child := range n.Content {
			visit(file, child)
			if n.Kind != yaml.MappingNode || child.Kind != yaml.MappingNode {
				continue
			}
			name := n.Content[i-1].Value
			if name == "schema" { // of a body, not a property
				continue
			}

			var schema struct{ Type, Description yaml.Node }
			require.NoError(t, child.Decode(&schema))
			if schema.Type.Value == "" || len(strings.Fields(schema.Description.Value)) < fewestWords {
				continue
			}

			var property object
			require.NoError(t, child.Decode(&property))
			key := fmt.Sprint(name, property)
			place := fmt.Sprintf("%s:%d", file, child.Line)
			assert.Empty(t, places[key], "%s repeats %s; use a $ref, or merge the fields that both schemas have", place, name)
			places[key] = place
		}
	}
	for file, area := range readAreas(t) {
		visit(file, area)
	}
	assert.NotEmpty(t, places)
}
