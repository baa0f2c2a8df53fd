package apiimport

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALinkToAHiddenPlaceIsNotRead(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), ".specs") // only what lies below it counts
	for _, name := range []string{".env", ".git/config", "docs/plain.md", "..data/mounted.md"} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte("text-1"), 0o600))
	}
	for link, to := range map[string]string{
		"docs/intro.md": "../.env", "g": ".git", "chain.md": "docs/intro.md", "d": "docs", "mounted.md": "..data/mounted.md",
	} {
		require.NoError(t, os.Symlink(to, filepath.Join(folder, link)))
	}
	attach := func(ref string) (string, error) {
		return AttachFiles("openapi.yaml", "openapi: 3.0.3\ninfo: {description: {$ref: "+ref+"}}", ReadBelow(folder))
	}

	for _, ref := range []string{"docs/intro.md", "g/config", "chain.md", "d/intro.md"} {
		_, err := attach(ref)
		assert.ErrorContains(t, err, "hidden", ref)
	}
	for _, ref := range []string{"d/plain.md", "mounted.md"} {
		whole, err := attach(ref)
		require.NoError(t, err)
		assert.Contains(t, whole, "text-1")
	}
}

func TestARefusedFileGetsAdviceThatHelps(t *testing.T) {
	t.Parallel()
	read := readTexts(map[string]string{
		"empty.yaml": "# nothing yet", "notes.txt": "plain text", "broken.yaml": "a: [", "latin.yaml": "a: \xfc", "any.json": "true",
		"s.yaml": "$defs: {A: {$anchor: foo, type: string}, B: null}",
	})
	const pathItem, schema = "paths: {/a: {$ref: '%s'}}", "paths: {/a: {get: {parameters: [schema: {$ref: '%s'}]}}}"

	for ref, want := range map[string]string{
		"empty.yaml":      `the file "empty.yaml" cannot be read: it is empty`,
		"notes.txt":       `needs an object, which the file "notes.txt" does not have`,
		"s.yaml#/$defs/B": `needs an object, which the file "s.yaml" does not have`,
		"s.yaml#/$defs/C": `the file "s.yaml" has nothing at "#/$defs/C"`,
		"s.yaml#foo":      "anchors in other files are not looked up; write a pointer",
		"broken.yaml":     "not valid YAML",
		"latin.yaml":      "not UTF-8",
		"none.yaml":       "add it, or correct the reference",
	} {
		for _, place := range []string{pathItem, schema} {
			_, err := AttachFiles("openapi.yaml", validHead+fmt.Sprintf(place, ref), read)
			require.ErrorContains(t, err, want)
			assert.NotContains(t, err.Error(), "folder")
		}
	}

	_, err := AttachFiles("openapi.yaml", validHead+fmt.Sprintf(schema, "any.json"), read)
	require.NoError(t, err, "true is a schema")

	_, err = convert(validHead + fmt.Sprintf(schema, "s.yaml"))
	require.ErrorContains(t, err, "only the command line reads the files beside a document; import with it, or bundle")
	assert.NotContains(t, err.Error(), "folder")
}
