package saml

import (
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// MaxFederation limits a federation's metadata that a node downloads for ExtractEntity, in bytes.
const MaxFederation = 16 << 20

// ExtractEntity returns the metadata of one entity from a federation's file (metadata §2.3.1), as DocumentText does.
// The enclosing tags stay, because they hold namespaces and validUntil. If id is "", the file must describe only one
// entity. Other documents are returned whole. ReadMetadata must still check the result.
func ExtractEntity(data []byte, id string) (string, error) {
	text := DocumentText(data)
	decoder := xml.NewDecoder(strings.NewReader(text))
	var groups []string // the start tags of the open EntitiesDescriptor elements
	var entity string

	for {
		start := decoder.InputOffset()
		token, err := decoder.Token()
		if err != nil && len(groups) == 0 {
			return text, nil
		}

		switch element := token.(type) {
		case xml.StartElement:
			if element.Name == (xml.Name{Space: nsMetadata, Local: "EntitiesDescriptor"}) && len(groups) < maxDepth {
				groups = append(groups, text[start:decoder.InputOffset()])
				continue
			}
			if len(groups) == 0 {
				return text, nil
			}
			if err = skipElement(decoder); err != nil || !isEntity(element, id) {
				break
			}
			if entity != "" {
				return "", errors.New("it describes several providers; give an entity id that only one of them has")
			}
			entity = enclose(text[start:decoder.InputOffset()], groups)
		case xml.EndElement:
			if groups = groups[:len(groups)-1]; len(groups) > 0 {
				continue
			}
			if entity == "" {
				return "", fmt.Errorf("it describes no provider of the entity id %.200q", id)
			}
			return entity, nil
		}
		if err != nil {
			return "", fmt.Errorf("it is not well-formed XML: %w", err)
		}
	}
}

// skipElement is Decoder.Skip with a limit on the depth, since the decoder keeps every open element in memory.
func skipElement(decoder *xml.Decoder) error {
	for depth := 1; depth > 0; {
		token, err := decoder.Token()
		if err != nil {
			return err
		}
		switch token.(type) {
		case xml.StartElement:
			if depth++; depth > maxDepth {
				return errors.New("it is nested too deeply")
			}
		case xml.EndElement:
			depth--
		}
	}
	return nil
}

func isEntity(element xml.StartElement, id string) bool {
	return element.Name == xml.Name{Space: nsMetadata, Local: "EntityDescriptor"} &&
		(id == "" || slices.Contains(element.Attr, xml.Attr{Name: xml.Name{Local: "entityID"}, Value: id}))
}

// enclose puts content into the elements with these start tags, the outermost first.
func enclose(content string, tags []string) string {
	parts := append(slices.Clone(tags), content)
	for _, tag := range slices.Backward(tags) {
		parts = append(parts, "</"+tag[1:strings.IndexAny(tag, " \t\r\n>")]+">")
	}
	return strings.Join(parts, "")
}
