package apiimport

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// definitionMember holds the text of a project's OpenAPI document, at the top of its api.yaml.
const definitionMember = "x-keyraft-definition"

// AttachDefinition returns an api.yaml of apictl that lists no operations together with its project's OpenAPI document, from which Convert
// then takes them. Any other document stays as it is. read gets a path within the project, and its errors are passed on unless they are
// fs.ErrNotExist.
func AttachDefinition(document string, read ReadFunc) (string, error) {
	root := newReader(document).root
	project := root.find("data").isObject() && strings.EqualFold(root.find("type").prose(maxName), "api")
	if !project || len(root.find("data", "operations").items()) > 0 || root.has(definitionMember) {
		return document, nil
	}

	for _, name := range []string{"Definitions/swagger.yaml", "Definitions/swagger.json"} {
		definition, err := read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("read %s: %w", name, err)
		}
		whole, err := AttachFiles(path.Base(name), string(definition), func(other string) ([]byte, error) {
			return read(path.Join(path.Dir(name), other))
		})
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}

		member := fmt.Sprintf("%q: %s", definitionMember, quote(whole))
		if jsonStart.MatchString(document) {
			return strings.Replace(document, "{", "{"+member+",", 1), nil
		}
		return document + "\n" + member + "\n", nil
	}
	return document, nil
}

// quote returns a text as a string that is valid in both JSON and YAML.
func quote(text string) []byte {
	quoted, _ := json.Marshal(text) // a string always encodes
	return quoted
}

// convertDefinition takes a project's operations from its OpenAPI document. Each request must meet transport, and also credential unless
// WSO2 exempts its operation.
func (c *converter) convertDefinition(at value, transport, credential rule) {
	d := &converter{
		reader: readDocument(at.text()), Result: Result{Scopes: c.Scopes}, isWSO2: true,
		standInsFor: func(Heading) map[string]string { return c.standIns },
	}
	d.convertOpenAPI()
	for i := range d.operations {
		o := &d.operations[i]
		o.rule = o.and(o.at, transport)
		if !strings.EqualFold(o.at.find("x-auth-type").prose(maxName), "None") {
			o.rule = o.and(o.at, credential)
		}
	}
	d.combineOperations()

	locate := func(n Note) Note {
		n.Place = strings.TrimSpace("in Definitions " + n.Place)
		return n
	}
	if d.err != nil && c.err == nil {
		c.err = new(locate(*d.err))
	}
	for _, n := range d.notes {
		c.notes = append(c.notes, locate(n))
	}
	c.Operations = d.Operations
}
