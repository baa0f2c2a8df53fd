package apiimport

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Partners download a copy of the document in JSON. The original is for gateways too, so its extensions, servers and comments
// may name backends and credentials. The copy has none of these, and gets the API's address as its only server.

const (
	maxDownload = 16 << 20 // bytes
	maxDepth    = 200
)

var errTooLarge = errors.New("it is too large")

var (
	// keptExtensions are those that code generators and viewers read.
	keptExtensions = strings.Fields(`x-nullable x-example x-examples x-enum-varnames x-enum-descriptions x-enumNames x-enumDescriptions
		x-extensible-enum x-ms-enum x-ms-paths x-tagGroups x-displayName`)
	// nameLists are the members whose own members have names that the author chooses, such as the header x-request-id.
	nameLists = strings.Fields(`properties patternProperties $defs definitions schemas parameters headers requestBodies
		securitySchemes securityDefinitions scopes mapping links encoding callbacks webhooks pathItems dependentSchemas`)
	// dataMembers hold values of the API, in which no name has a meaning for OpenAPI.
	dataMembers = strings.Fields("example value dataValue default const enum security")
	// gatewayExtension matches what is left out wherever it stands.
	gatewayExtension = lazyregexp.New(`(?i)^x-(wso2|amazon-apigateway|kong|google|tyk|ibm|kusk)-`)
)

// position says what the names in an object mean.
type position int

const (
	inRoot position = iota
	inObject
	inNameList
	inResponses // as inNameList, but it can have extensions
	inExamples  // as inNameList, but a schema has a list of values there, and Swagger 2 has values by their media type
	inData
)

// enter returns the position within a member, and whether partners get that member.
func (p position) enter(name string) (inner position, isKept bool) {
	isExtension := strings.HasPrefix(strings.ToLower(name), "x-")
	switch {
	case gatewayExtension.MatchString(name):
		return p, false
	case p == inData:
		return inData, true
	case p == inExamples && strings.Contains(name, "/"):
		return inData, true
	case p == inNameList, p == inExamples, p == inResponses && !isExtension:
		return inObject, true
	case name == "servers", name == "server", p == inRoot && slices.Contains([]string{"host", "basePath", "schemes"}, name):
		return p, false
	case isExtension:
		if name == "x-example" || name == "x-examples" {
			return inData, true
		}
		return inObject, slices.Contains(keptExtensions, name)
	case name == "responses":
		return inResponses, true
	case name == "examples":
		return inExamples, true
	case slices.Contains(nameLists, name):
		return inNameList, true
	case slices.Contains(dataMembers, name):
		return inData, true
	}
	return inObject, true
}

// Unpack returns the JSON text of Documentation.Document.
func Unpack(stored []byte) ([]byte, error) {
	text, err := gzip.NewReader(bytes.NewReader(stored))
	if err != nil {
		return nil, fmt.Errorf("read the document: %w", err)
	}
	return io.ReadAll(text)
}

// Digest identifies a text from Unpack.
func Digest(text []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(text)) }

// Digest returns the digest that the catalogue's copy of the document would have. It fails if there can be no such copy.
func (r *Result) Digest() (string, error) {
	if r.source == nil {
		return "", errors.New("this is no OpenAPI document; of an apictl project, name its swagger.yaml")
	}
	packed, err := publish(r.source, maxDownload)
	if err != nil {
		return "", err
	}
	text, err := Unpack(packed)
	return Digest(text), err
}

// publisher writes the copy.
type publisher struct {
	side    *reader
	encoder *jsontext.Encoder
	packed  bytes.Buffer
	room    int   // bytes in packed
	limit   int64 // bytes of JSON
}

// publish returns the compressed copy of a document, or says why there is none within room bytes.
func publish(root *yaml.Node, room int) ([]byte, error) {
	p := &publisher{side: newSideReader(root), room: room, limit: maxDownload}
	packer := gzip.NewWriter(&p.packed)
	p.encoder = jsontext.NewEncoder(packer, jsontext.AllowInvalidUTF8(true))

	if err := p.write(root, inRoot); err != nil {
		return nil, err
	}
	if err := packer.Close(); err != nil {
		return nil, err
	}
	if p.packed.Len() > room {
		return nil, errTooLarge
	}
	return p.packed.Bytes(), nil
}

func (p *publisher) write(node *yaml.Node, at position) error {
	if p.encoder.OutputOffset() > p.limit || p.packed.Len() > p.room || p.encoder.StackDepth() > maxDepth {
		return errTooLarge
	}

	switch node = cmp.Or(node.Alias, node); node.Kind {
	case yaml.MappingNode:
		return p.writeObject(node, at)
	case yaml.SequenceNode:
		if at == inData || at == inExamples {
			at = inData
		} else {
			at = inObject // as in an operation's list of parameters
		}
		if err := p.encoder.WriteToken(jsontext.BeginArray); err != nil {
			return err
		}
		for _, item := range node.Content {
			if err := p.write(item, at); err != nil {
				return err
			}
		}
		return p.encoder.WriteToken(jsontext.EndArray)
	}

	switch tag := node.ShortTag(); {
	case tag == "!!null":
		return p.encoder.WriteToken(jsontext.Null)
	case tag == "!!bool":
		return p.encoder.WriteToken(jsontext.Bool(strings.EqualFold(node.Value, "true")))
	case tag == "!!int" || tag == "!!float":
		if number := jsontext.Value(node.Value); number.Kind() == '0' && number.IsValid() {
			return p.encoder.WriteValue(number)
		}
	}
	return p.encoder.WriteToken(jsontext.String(node.Value))
}

func (p *publisher) writeObject(node *yaml.Node, at position) error {
	members := value{reader: p.side, node: node, line: node.Line}.object(0)
	clear(p.side.objects) // it would come to hold the whole document
	if !p.side.root.spend(len(members.keys)) {
		return p.side.err
	}

	if err := p.encoder.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for _, key := range members.keys {
		inner, kept := at.enter(key.Value)
		if !kept {
			continue
		}
		if err := p.encoder.WriteToken(jsontext.String(key.Value)); err != nil {
			return err
		}
		if err := p.write(members.values[key.Value], inner); err != nil {
			return err
		}
	}
	return p.encoder.WriteToken(jsontext.EndObject)
}
