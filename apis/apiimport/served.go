package apiimport

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/match"
)

// Served says where gateways serve an API, and what of it.
type Served struct {
	Address    string // may be ""
	Context    string
	Operations []match.Operation // empty: every path
	TokenServer
}

// TokenServer holds the URLs at which an API's callers get their tokens. Each is "" if it is not known.
type TokenServer struct {
	TokenURL, AuthorizationURL, DiscoveryURL string
}

// PrepareDownload returns Documentation.Document as developers get it, in JSON and compressed with gzip. Its only server is the API's
// address, or else its context, and its security schemes lead to the API's token server. It lacks the operations that gateways refuse to
// everybody, with what only they use. It fails only if stored is damaged.
func PrepareDownload(stored []byte, api Served) ([]byte, error) {
	root, err := unpack(stored)
	if err != nil {
		return nil, fmt.Errorf("read the document: %w", err)
	}
	filter, err := newPathFilter(root, api.Operations)
	if err != nil {
		return nil, err
	}

	download := slices.Clone(root)
	for i, m := range download {
		if m.name == "paths" || m.name == "x-ms-paths" {
			download[i].value = filter.keepServedPaths(m.value)
		}
	}
	download = dropLeftovers(root, download)
	download = filter.redirectSchemes(download, api.TokenServer)
	download = append(download, describeServer(root.get("openapi") != nil, cmp.Or(api.Address, api.Context, "/"))...)

	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	if err := jsontext.NewEncoder(packer, jsontext.WithIndent("  ")).WriteValue(download.join()); err != nil {
		return nil, fmt.Errorf("write the document: %w", err)
	}
	if err := packer.Close(); err != nil {
		return nil, fmt.Errorf("write the document: %w", err)
	}
	return packed.Bytes(), nil
}

func unpack(stored []byte) (jsonObject, error) {
	packed, err := gzip.NewReader(bytes.NewReader(stored))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(packed)
	if err != nil {
		return nil, err
	}
	return splitObject(text), nil
}

// describeServer returns the members of a document's root that name its server.
func describeServer(isVersion3 bool, address string) jsonObject {
	if isVersion3 {
		return jsonObject{newMember("servers", []map[string]string{{"url": address}})}
	}

	u, err := url.Parse(address)
	if err != nil {
		u = &url.URL{Path: address}
	}
	server := jsonObject{newMember("basePath", cmp.Or(u.EscapedPath(), "/"))}
	if u.Host != "" {
		server = append(server, newMember("host", u.Host), newMember("schemes", []string{u.Scheme}))
	}
	return server
}

// redirectSchemes replaces the URLs in a document's security schemes. A client that is generated from it sends its secret there, so the
// API's developer must not choose them.
func (f *pathFilter) redirectSchemes(document jsonObject, to TokenServer) jsonObject {
	urls := map[string]string{
		"tokenUrl": to.TokenURL, "refreshUrl": to.TokenURL, "authorizationUrl": to.AuthorizationURL, "openIdConnectUrl": to.DiscoveryURL,
		"oauth2MetadataUrl": to.DiscoveryURL, "deviceAuthorizationUrl": "",
	}
	redirect := func(o jsonObject) jsonObject {
		for i, m := range o {
			if address, ok := urls[m.name]; ok {
				o[i] = newMember(m.name, address)
			}
		}
		return o
	}
	redirectFlows := func(flows jsonObject) jsonObject {
		for i, flow := range flows {
			flows[i].value = redirect(splitObject(flow.value)).join()
		}
		return flows
	}
	redirectAll := func(schemes jsonObject) jsonObject {
		for i, scheme := range schemes {
			schemes[i].value = redirect(f.resolveItem(scheme.value)).edit("flows", redirectFlows).join()
		}
		return schemes
	}

	return document.edit("securityDefinitions", redirectAll).edit("components", func(components jsonObject) jsonObject {
		return components.edit("securitySchemes", redirectAll)
	})
}

// pathFilter removes from a document what gateways do not serve.
type pathFilter struct {
	rules   *match.API
	objects map[string]jsonObject // those that references have led through, by their pointer
}

func newPathFilter(root jsonObject, operations []match.Operation) (*pathFilter, error) {
	api := match.API{Name: "document"}
	for _, o := range operations {
		api.Operations = append(api.Operations, match.Operation{Method: o.Method, Path: o.Path, Closed: o.Closed})
	}
	table, err := match.New(nil, []match.API{api})
	if err != nil {
		return nil, fmt.Errorf("read the API's operations: %w", err)
	}
	return &pathFilter{rules: table.API("", api.Name), objects: map[string]jsonObject{"#": root}}, nil
}

func (f *pathFilter) keepServedPaths(paths jsontext.Value) jsontext.Value {
	var kept jsonObject
	for _, path := range splitObject(paths) {
		if item := f.keepServedOperations(path.name, f.resolveItem(path.value)); item != nil {
			kept = append(kept, jsonMember{path.name, item.join()})
		}
	}
	return kept.join()
}

// keepServedOperations returns nil if a path item has no operation left.
func (f *pathFilter) keepServedOperations(path string, item jsonObject) jsonObject {
	side := newSideReader(&yaml.Node{})
	sample := match.SamplePath((&converter{reader: side}).convertPath(side.root, path).path)
	refused := func(operation jsonMember) bool {
		_, verdict := f.rules.CheckScopes("", match.Request{Method: strings.ToUpper(operation.name), URL: sample})
		return verdict != match.Allowed
	}

	var kept jsonObject
	served := 0
	for _, m := range item {
		switch {
		case m.name == "additionalOperations":
			others := slices.DeleteFunc(splitObject(m.value), refused)
			kept = append(kept, jsonMember{m.name, others.join()})
			served += len(others)
		case !slices.Contains(methods, m.name):
			kept = append(kept, m)
		case !refused(m):
			kept = append(kept, m)
			served++
		}
	}
	if served == 0 {
		return nil
	}
	return kept
}

// resolveItem returns the members of a path item or a security scheme, together with those that it has by reference.
func (f *pathFilter) resolveItem(text jsontext.Value) jsonObject {
	var item jsonObject
	next := splitObject(text)
	for range maxHops {
		for _, m := range next {
			if m.name != "$ref" && item.get(m.name) == nil {
				item = append(item, m)
			}
		}

		var ref string
		if json.Unmarshal(next.get("$ref"), &ref) != nil {
			break
		}
		pointer, _ := url.PathUnescape(ref) // "" is found nowhere
		next = f.findObject(pointer)
	}
	return item
}

func (f *pathFilter) findObject(pointer string) jsonObject {
	found, isKnown := f.objects[pointer]
	last := strings.LastIndexByte(pointer, '/')
	if isKnown || last < 0 || strings.Count(pointer, "/") > maxHops {
		return found
	}

	found = splitObject(f.findObject(pointer[:last]).get(pointerEscapes.Replace(pointer[last+1:])))
	f.objects[pointer] = found
	return found
}

// jsonObject holds the members of an object in their order, which readers of a document rely on.
type jsonObject []jsonMember

type jsonMember struct {
	name  string
	value jsontext.Value
}

func newMember(name string, texts any) jsonMember {
	value, _ := json.Marshal(texts, jsontext.AllowInvalidUTF8(true)) // cannot fail for strings
	return jsonMember{name, value}
}

// splitObject returns the members of an object, which share its memory. Any other value has none.
func splitObject(text jsontext.Value) (members jsonObject) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(text))
	if start, err := decoder.ReadToken(); err != nil || start.Kind() != '{' {
		return nil
	}

	for decoder.PeekKind() == '"' {
		token, err := decoder.ReadToken()
		if err != nil {
			return nil
		}
		name := token.String()
		value, err := decoder.ReadValue()
		if err != nil {
			return nil
		}
		end := int(decoder.InputOffset())
		members = append(members, jsonMember{name, text[end-len(value) : end]})
	}
	return members
}

func (o jsonObject) get(name string) jsontext.Value {
	for _, m := range o {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

// edit changes the object that a member holds, if there is such a member, and returns o.
func (o jsonObject) edit(name string, change func(jsonObject) jsonObject) jsonObject {
	for i, m := range o {
		if m.name == name {
			o[i].value = change(splitObject(m.value)).join()
		}
	}
	return o
}

func (o jsonObject) join() jsontext.Value {
	text := []byte{'{'}
	for i, m := range o {
		if i > 0 {
			text = append(text, ',')
		}
		text, _ = jsontext.AppendQuote(text, m.name) // cannot fail: a decoder has checked the name
		text = append(append(text, ':'), m.value...)
	}
	return append(text, '}')
}
