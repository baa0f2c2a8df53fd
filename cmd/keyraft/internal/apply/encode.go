package apply

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// encodeDocument returns doc as YAML. It escapes the characters that turn the direction of text, because they could make a
// reviewer read something else than apply does.
func encodeDocument(doc Exported) ([]byte, error) {
	options := []yaml.Option{yaml.WithIndent(2), yaml.WithLineWidth(-1)}
	text, err := yaml.Dump(doc, options...)
	if err != nil {
		return nil, err
	}
	if !bytes.ContainsFunc(text, isBidiControl) {
		return text, nil
	}

	var tree yaml.Node
	if err := yaml.Unmarshal(text, &tree); err != nil {
		return nil, err
	}
	quoteBidiControls(&tree)
	if text, err = yaml.Dump(&tree, options...); err != nil {
		return nil, err
	}

	var escaped []byte
	for _, r := range string(text) {
		if isBidiControl(r) {
			escaped = fmt.Appendf(escaped, `\u%04X`, r)
		} else {
			escaped = append(escaped, string(r)...)
		}
	}
	return escaped, nil
}

// quoteBidiControls puts each text with such a character in double quotes, the only style that has escapes.
func quoteBidiControls(node *yaml.Node) {
	if strings.ContainsFunc(node.Value, isBidiControl) {
		node.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range node.Content {
		quoteBidiControls(child)
	}
}

func isBidiControl(r rune) bool { return unicode.Is(unicode.Bidi_Control, r) }
