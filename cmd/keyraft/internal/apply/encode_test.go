package apply

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

func TestAnExportShowsNoCharacterThatTurnsText(t *testing.T) {
	doc := Exported{Kind: "API", Name: "a\u202eb", Spec: object{"description": "Tee für \\ zwei\n\u2066 'x'\n", "version": "1"}}

	text, err := encodeDocument(doc)
	require.NoError(t, err)
	assert.NotRegexp(t, "[\u202e\u2066]", string(text))
	assert.Contains(t, string(text), "für")

	var read Exported
	require.NoError(t, yaml.Unmarshal(text, &read))
	assert.Equal(t, doc, read)
}
