package apiimport

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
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
// everybody, with what only they use, and has all others, with the security that gateways apply. It fails only if stored is damaged, or
// expands beyond maxResolved.
func PrepareDownload(stored []byte, api Served) ([]byte, error) {
	text, err := Unpack(stored)
	if err != nil {
		return nil, err
	}
	filter, err := newPathFilter(api.Operations)
	if err != nil {
		return nil, err
	}
	root, err := filter.detach(text)
	if err != nil {
		return nil, fmt.Errorf("resolve the document's references: %w", err)
	}
	root = quoteMembers(root, "openapi", "swagger").edit("info", func(info jsonObject) jsonObject {
		return quoteMembers(info, "title", "version")
	})
	filter.isSwagger = root.get("openapi") == nil

	download := slices.Clone(root)
	for i, m := range download {
		if m.name == "paths" || m.name == "x-ms-paths" {
			download[i].value = filter.keepServedPaths(m.value)
		}
	}
	download = dropLeftovers(root, download)
	download = filter.addUndescribed(download, api.Operations)
	if download, err = filter.alignSecurity(download, api.Operations); err != nil {
		return nil, err
	}
	download = redirectSchemes(download, api.TokenServer)
	download = append(download, describeServer(!filter.isSwagger, cmp.Or(api.Address, api.Context, "/"))...)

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

// quoteMembers makes strings of members that YAML has read as numbers or booleans, such as version: 1.10.
func quoteMembers(o jsonObject, names ...string) jsonObject {
	for i, m := range o {
		if kind := m.value.Kind(); slices.Contains(names, m.name) && (kind == '0' || kind == 't' || kind == 'f') {
			o[i] = newMember(m.name, string(m.value))
		}
	}
	return o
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
func redirectSchemes(document jsonObject, to TokenServer) jsonObject {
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
			schemes[i].value = redirect(splitObject(scheme.value)).edit("flows", redirectFlows).join()
		}
		return schemes
	}

	return document.edit("securityDefinitions", redirectAll).edit("components", func(components jsonObject) jsonObject {
		return components.edit("securitySchemes", redirectAll)
	})
}

// pathFilter removes from a document what gateways do not serve.
type pathFilter struct {
	rules           *match.API
	converted       map[string]string // see convertPath
	isSwagger       bool
	lacksParameters bool // a reference to one has led nowhere
}

func newPathFilter(operations []match.Operation) (*pathFilter, error) {
	api := match.API{Name: "document"}
	for _, o := range operations {
		api.Operations = append(api.Operations, match.Operation{Method: o.Method, Path: o.Path, Closed: o.Closed})
	}
	table, err := match.New(nil, []match.API{api})
	if err != nil {
		return nil, fmt.Errorf("read the API's operations: %w", err)
	}
	return &pathFilter{rules: table.API("", api.Name), converted: map[string]string{}}, nil
}

// convertPath returns a path of the document as a rule has it.
func (f *pathFilter) convertPath(path string) string {
	if _, isKnown := f.converted[path]; !isKnown {
		side := newSideReader(&yaml.Node{})
		f.converted[path] = (&converter{reader: side}).convertPath(side.root, path).path
	}
	return f.converted[path]
}

// refuses reports whether gateways refuse an operation of the document to everybody.
func (f *pathFilter) refuses(method, path string) bool {
	_, verdict := f.rules.CheckScopes("", match.Request{Method: strings.ToUpper(method), URL: match.SamplePath(f.convertPath(path))})
	return verdict != match.Allowed
}

func (f *pathFilter) keepServedPaths(paths jsontext.Value) jsontext.Value {
	var kept jsonObject
	for _, path := range splitObject(paths) {
		if item := f.keepServedOperations(path.name, splitObject(path.value)); item != nil {
			kept = append(kept, jsonMember{path.name, item.join()})
		}
	}
	return kept.join()
}

// keepServedOperations returns nil if a path item has no operation left.
func (f *pathFilter) keepServedOperations(path string, item jsonObject) jsonObject {
	refused := func(operation jsonMember) bool { return f.refuses(operation.name, path) }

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
	if f.lacksParameters {
		return f.declareParameters(path, kept)
	}
	return kept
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

// set replaces or adds a member.
func (o jsonObject) set(name string, value jsontext.Value) jsonObject {
	i := slices.IndexFunc(o, func(m jsonMember) bool { return m.name == name })
	if i < 0 {
		return append(o, jsonMember{name, value})
	}
	o[i].value = value
	return o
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
