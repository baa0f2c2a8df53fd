// Package apiimport converts OpenAPI 2 and 3 documents, and the api.yaml of WSO2's apictl, to the rules of an API
// (ADR 43). It makes no requests, and Convert reads no files. What it cannot convert, it closes or reports.
package apiimport

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"go.yaml.in/yaml/v4"
	"golang.org/x/text/unicode/norm"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

const (
	// MaxDocument limits the bytes of a document.
	MaxDocument = 24 << 20
	// MaxOperations limits the operations of an API.
	MaxOperations = 5000

	maxName  = 255  // bytes
	maxText  = 2000 // bytes
	maxList  = 100  // scopes of a set, sets of an operation, roles of a scope
	maxNotes = 500
)

// Definition holds the parts of an API that a document can set.
type Definition struct {
	// Settings has the names of the admin API. "" is the default, and a list has one item in each line. A setting that
	// the document's format cannot express is missing.
	Settings   map[string]string
	Operations []match.Operation
}

// Result is a converted document.
type Result struct {
	Definition
	Scopes map[string]Scope // what the document says about its scopes
	Notes  []Note

	// For Document. source is nil unless it is an OpenAPI document.
	source           *yaml.Node
	sourceOperations []operation
}

// Scope describes a scope of the document.
type Scope struct {
	DisplayName, Description string
	Roles                    []string
}

// Note reports something that was not converted exactly. As an error, it says why a document is refused.
type Note struct {
	Line    int    `json:"line,omitempty"`
	Place   string `json:"place,omitempty"` // such as paths./orders.get.security[0]
	Detail  string `json:"detail"`
	Further int    `json:"further,omitempty"` // how many more places have the same detail
}

// Error returns the note with its place.
func (n *Note) Error() string {
	if n.Place == "" {
		return fmt.Sprintf("line %d: %s", n.Line, n.Detail)
	}
	return fmt.Sprintf("line %d, %s: %s", n.Line, n.Place, n.Detail)
}

// Heading says which API a document describes.
type Heading struct {
	Name     string            // the one that the document suggests
	Settings map[string]string // as in Definition
	IsWSO2   bool
}

// VersionedName returns the name for an API beside another version of itself.
func (h Heading) VersionedName() string { return h.Name + "-" + nameOf(h.Settings["version"]) }

// IsOtherVersion reports whether a stored API is another version that must stay, and not an earlier state of this one.
// In WSO2, each version is an API. Elsewhere a version changes with every edit, so it must also be served at another
// place. The arguments are those of Import.
func (h Heading) IsOtherVersion(stored, chosen map[string]string, baseline []byte) bool {
	last := parseBaseline(baseline)
	differs := func(name string) bool {
		if chosen[name] != "" {
			return chosen[name] != stored[name]
		}
		text := h.Settings[name]
		return text != "" && text != stored[name] && hash(text) != last[hash(name)] // or else it was changed by hand
	}

	if stored["version"] == "" || !differs("version") {
		return false
	}

	otherPath := differs("context") || strings.Contains(stored["context"], "{version}")
	otherAddress := stored["address"] != "" && differs("address")
	return h.IsWSO2 || otherPath || otherAddress
}

// FindMismatch says why a document seems to describe another service than the stored API of its name, or returns "". Many have a
// framework's default title, and the subscribers of one must not get the other. The arguments are those of Merge.
func FindMismatch(in Import) string {
	last, stored := parseBaseline(in.Baseline), in.Stored.Settings
	moved := func(name string) bool {
		if chosen := in.Chosen[name]; chosen != "" {
			return stored[name] != "" && chosen != stored[name]
		}
		text := in.Document.Settings[name]
		if len(last) == 0 { // it was made by hand
			return text != "" && stored[name] != "" && text != stored[name]
		}
		return text != stored[name] && hash(text) != cmp.Or(last[hash(name)], hash(""))
	}

	imported, remaining, wanted := 0, 0, map[string]bool{}
	for _, r := range in.Document.Operations {
		wanted[keyOf(r.Method, r.Path)] = true
	}
	for _, r := range in.Stored.Operations {
		if key := keyOf(r.Method, r.Path); last[hash(key)] != "" {
			if imported++; wanted[key] {
				remaining++
			}
		}
	}

	switch {
	case moved("context"):
		return "has another context"
	case imported > 0 && remaining == 0:
		return "has none of these operations"
	case 2*remaining < imported && (moved("address") || moved("backend")):
		return "has another address and few of these operations"
	}
	return ""
}

// converter holds the state of one conversion.
type converter struct {
	*reader
	Result
	standInsFor  func(Heading) map[string]string
	standIns     map[string]string
	schemes      value // the security schemes of an OpenAPI document
	isWSO2       bool
	tokenSchemes int  // how many of the schemes put a token or key into Authorization
	ofDocument   rule // what the extensions at its top demand
	operations   []operation
}

// Convert reads a document in JSON or YAML. Errors are of the type *Note.
//
// Once it knows which API the document describes, it calls standInsFor. The result maps security schemes
// that gateways cannot check, such as Basic, to the scope that a token needs in their place, or to "" for any token.
func Convert(document string, standInsFor func(Heading) map[string]string) (*Result, error) {
	c := &converter{reader: readDocument(document), standInsFor: standInsFor, Result: Result{Scopes: map[string]Scope{}}}
	switch root := c.root; {
	case root.has("openapi"), root.has("swagger"):
		c.convertOpenAPI()
		c.source = root.node
		c.sourceOperations = c.operations
	case root.has("data") && strings.EqualFold(root.get("type").text(), "api"):
		c.convertProject(root.get("data"))
	default:
		root.fail("this is neither an OpenAPI document nor an api.yaml of apictl 4; of an older project, import its swagger.yaml")
	}
	c.combineOperations()
	if c.err != nil {
		return nil, c.err
	}
	c.Notes = c.notes
	return &c.Result, nil
}

// announce passes the heading on. The settings must be complete.
func (c *converter) announce(name string) {
	c.standIns = c.standInsFor(Heading{name, c.Settings, c.isWSO2})
}

var (
	notInName    = lazyregexp.New(`[^\pL\pN._]+`)
	notInVersion = lazyregexp.New(`[^!-.0-~]+`)
)

// nameOf turns a title into a name that fits a proxy's configuration.
func nameOf(title string) string {
	return strings.Trim(notInName.ReplaceAllString(strings.ToLower(shorten(norm.NFC.String(title), maxName)), "-"), "-")
}

func versionOf(v value) string { return notInVersion.ReplaceAllString(shorten(v.text(), maxName), "-") }

// descriptionOf shortens a description to limit bytes.
func descriptionOf(v value, limit int) string {
	if len(v.text()) > limit {
		v.note(fmt.Sprintf("the description is cut off after %d bytes", limit))
	}
	return shorten(v.text(), limit)
}

func shorten(text string, limit int) string {
	if text = strings.TrimSpace(text); len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len("…")], "") + "…"
}

// IsAddress reports whether text is a web address that the catalogue may show. It can hold no credentials.
func IsAddress(text string) bool {
	u, err := url.Parse(text)
	if err != nil || len(text) > maxText || strings.ContainsAny(text, "?# ") {
		return false
	}
	return (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil
}

// checkContext returns a context without a slash at its end, and fails if no API can have it.
func checkContext(at value, path string) string {
	path = strings.TrimSuffix("/"+strings.TrimPrefix(path, "/"), "/")
	sample := match.Operation{Path: cmp.Or(path, "/")}
	if sample.Check() != nil || strings.ContainsAny(strings.ReplaceAll(path, "{version}", ""), "{}*") {
		at.fail("the context must be a plain path, such as /orders/v1")
	}
	return path
}
