package apply

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/server/config"
)

const (
	maxFileBytes = 64 << 20
	// maxDepth limits the nesting of folders and of YAML values. It ends loops of aliases.
	maxDepth = 32
	// maxValues limits the values of one document after its aliases are expanded.
	maxValues = 100_000
)

// object is a JSON object. Its numbers have the type json.Number.
type object = map[string]any

// Problems lists mistakes in the files. Each entry starts with the file and line, if it has one. No entry
// repeats a value from a file that could be a secret.
type Problems []string

// Error returns one problem on each line.
func (p Problems) Error() string { return strings.Join(p, "\n") }

func (p *Problems) add(where, format string, args ...any) {
	*p = append(*p, where+": "+fmt.Sprintf(format, args...))
}

func (p Problems) orNil() error {
	if len(p) == 0 {
		return nil
	}
	return p
}

// document is one YAML document, which describes one object.
type document struct {
	target
	spec  object
	file  string
	root  string         // the folder that the command names, or that of the file which it names
	lines map[string]int // by the path of a member of spec; "" is the start of the document

	secrets []*secretRef // found by checkDocument, which also puts them into spec
	options object       // members that only affect how the server makes an update

	openAPI string   // the text of an API's document
	notes   []string // about what its operations lack of that document
}

// locate returns the file and line of a member, or of the nearest parent that the document has.
func (d *document) locate(path string) string {
	for d.lines[path] == 0 && path != "" {
		path = path[:max(strings.LastIndexAny(path, ".["), 0)]
	}
	return d.file + ":" + strconv.Itoa(d.lines[path])
}

// Folder holds the documents of all files.
type Folder struct {
	owner     string // "" if there is no Owner document
	ownerAt   string
	documents []*document
	users     []*document       // for a development node
	root      string            // of the documents that are being read
	kept      map[identity]bool // the objects that Keep documents name
	tenant    string            // of documents that name none
	hasFolder bool              // at least one path was a folder
	variables Variables
	problems  Problems

	flawedFiles  []flawedFile      // until it is known which of them are parts of OpenAPI documents
	openAPIFiles []string          // found among the files
	folders      map[string]string // the path by which each was read, by its path without links
}

// Load reads YAML files. A path is a file, a folder that is searched for *.yaml and *.yml, or "-" for stdin.
// Documents that name no tenant belong to tenant, or to the default tenant if that is empty. variables may be nil.
//
// The error is of type Problems.
func Load(paths []string, stdin io.Reader, tenant string, variables Variables) (*Folder, error) {
	f := &Folder{tenant: tenant, variables: variables, kept: map[identity]bool{}, folders: map[string]string{}}
	if tenant == "" {
		f.tenant = defaultTenant
	}
	for _, path := range paths {
		f.root = path
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			f.root = filepath.Dir(path)
		}
		if path == "-" {
			f.readStream("stdin", stdin)
		} else {
			f.readPath(path, 0)
		}
	}
	f.readOpenAPIDocuments()

	first := map[identity]*document{}
	for _, d := range f.documents {
		if other := first[d.identify()]; other != nil {
			f.problems.add(d.locate(""), "%s is also described at %s; keep one of the two", d.target, other.locate(""))
			continue
		}
		first[d.identify()] = d
	}
	if len(f.problems) == 0 && f.countObjects() == 0 && f.owner == "" {
		f.problems.add(strings.Join(paths, ", "), "no document was found; files must end in .yaml or .yml")
	}
	return f, f.problems.orNil()
}

func (f *Folder) countObjects() int { return len(f.documents) + len(f.kept) + len(f.users) }

func isYAML(name string) bool {
	extension := strings.ToLower(filepath.Ext(name))
	return extension == ".yaml" || extension == ".yml"
}

// readPath reads a file or a folder. It follows links, because --prune would delete the objects of a skipped file.
func (f *Folder) readPath(path string, depth int) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		f.problems.add(path, "cannot be read: %v", errors.Unwrap(err))
	case depth > maxDepth:
		f.problems.add(path, "folders are nested more than %d deep; move its files up", maxDepth)
	case info.IsDir():
		f.hasFolder = true
		if !f.enterFolder(path, depth) {
			return
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			f.problems.add(path, "cannot be read: %v", errors.Unwrap(err))
		}
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), ".") {
				f.readPath(filepath.Join(path, e.Name()), depth+1)
			}
		}
	case depth == 0 || isYAML(path):
		file, err := os.Open(path)
		if err != nil {
			f.problems.add(path, "cannot be read: %v", errors.Unwrap(err))
			return
		}
		defer func() { _ = file.Close() }() // only read

		problems, objects := len(f.problems), f.countObjects()
		f.readStream(path, file)
		if len(f.problems) > problems && f.countObjects() == objects {
			f.flawedFiles = append(f.flawedFiles, flawedFile{path, problems, len(f.problems)})
		}
	}
}

// enterFolder reports whether a folder is yet to be read. Links could otherwise lead to it endlessly, or by ever more ways.
func (f *Folder) enterFolder(path string, depth int) bool {
	resolved, err := resolvePath(path)
	if err != nil {
		f.problems.add(path, "cannot be read: %v", err)
		return false
	}

	first, wasRead := f.folders[resolved]
	if !wasRead {
		f.folders[resolved] = path
		return true
	}
	if below, err := filepath.Rel(first, path); depth > 0 && err == nil && below != "." && filepath.IsLocal(below) {
		f.problems.add(path, "this leads back to its parent folder %s; remove the link", first)
	}
	return false
}

// onlyInJSON matches the characters that a JSON text may contain, but that YAML refuses or takes for a line break.
var onlyInJSON = lazyregexp.New(`[\x{7f}-\x{9f}\x{2028}\x{2029}\x{feff}\x{fffe}\x{ffff}]`)

func (f *Folder) readStream(name string, r io.Reader) {
	text, err := textfile.Read(r, maxFileBytes)
	switch {
	case errors.Is(err, textfile.ErrTooLarge):
		f.problems.add(name, "is larger than 64 MiB; split it")
		return
	case err != nil:
		f.problems.add(name, "cannot be read: %v", err)
		return
	}

	if json.Valid(text) {
		text = onlyInJSON.ReplaceAllFunc(text, func(c []byte) []byte { return fmt.Appendf(nil, `\u%04x`, bytes.Runes(c)[0]) })
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var root yaml.Node
		err := decoder.Decode(&root)
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			f.addSyntaxProblem(name, err)
			return
		}

		for _, n := range root.Content {
			for _, item := range splitExport(n) {
				f.readDocument(name, item)
			}
		}
	}
}

// splitExport returns the documents in the output of "keyraft export --output json". It returns any other node
// as the only document.
func splitExport(n *yaml.Node) []*yaml.Node {
	documents := []*yaml.Node{n}
	if n.Kind != yaml.MappingNode {
		return documents
	}
	found := false
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0].Value; {
		case key == "items" && pair[1].Kind == yaml.SequenceNode && !found:
			documents = pair[1].Content
			found = true
		case !slices.Contains([]string{"variables", "skipped", "dependents", "restrictions"}, key):
			return []*yaml.Node{n}
		}
	}
	return documents
}

func (f *Folder) addSyntaxProblem(name string, err error) {
	reason := ""
	if load, ok := errors.AsType[*yaml.LoadError](err); ok {
		name += ":" + strconv.Itoa(max(load.Mark.Line, 1))
		if !strings.Contains(load.Message, "'") { // quoted parts come from the file and may be secret
			reason = ": " + load.Message
		}
	}
	f.problems.add(name, "this is not valid YAML%s", reason)
}

// isBlank reports whether n is the value of a key that has nothing after its colon.
func isBlank(n *yaml.Node) bool { return n.ShortTag() == "!!null" && n.Value == "" }

func (f *Folder) readDocument(file string, n *yaml.Node) {
	if isBlank(n) { // only comments
		return
	}
	d := &document{file: file, root: f.root, spec: object{}, lines: map[string]int{"": n.Line}}
	if n.Kind != yaml.MappingNode {
		f.problems.add(d.locate(""), "a document needs the members kind, name and spec; separate documents with ---")
		return
	}
	if isOpenAPI(n) {
		f.openAPIFiles = append(f.openAPIFiles, file)
		return
	}

	before := len(f.problems)
	r := &valueReader{document: d, variables: f.variables, problems: &f.problems}
	head := map[string]string{}
	r.readMembers(n, "", func(key string, at, value *yaml.Node) {
		switch key {
		case "kind", "name", "tenant":
			value = r.expand(value, key)
			if value.Kind != yaml.ScalarNode || value.ShortTag() == "!!null" || value.Value == "" {
				r.addProblem(at, key, "a text is needed")
			}
			head[key] = value.Value
		case "spec":
			if isBlank(value) {
				return
			}
			var ok bool
			if d.spec, ok = r.readValue(value, "", 0).(object); !ok {
				r.addProblem(at, key, "the members of the object are needed, each as 'member: value'")
			}
		default:
			r.addProblem(at, key, "a document has only kind, name, tenant and spec; the object's members belong below spec")
		}
	})
	if len(f.problems) == before {
		f.addDocument(d, head["kind"], head["name"], head["tenant"])
	}
}

// addDocument checks the head of a document, and adds the document to the folder.
func (f *Folder) addDocument(d *document, kindName, name, tenant string) {
	kindName = matchKeyword(kindName, append(Kinds(), kindOwner, kindKeep, kindUser))
	at := d.locate("")
	d.target = target{findKind(kindName), tenant, name}
	if tenant == "" {
		d.tenant = f.tenant
	}

	switch {
	case kindName == kindOwner:
		f.setOwner(at, name, tenant != "" || len(d.spec) > 0)
		return
	case kindName == kindKeep:
		f.addKeep(d)
		return
	case kindName == kindUser:
		f.addTestUser(d)
		return
	case d.kind == nil:
		f.problems.add(at, "kind: %s", suggest(kindName, append(Kinds(), kindOwner, kindKeep), "there is no such kind"))
		return
	case d.kind.name == kindSubscription:
		f.addSubscriptionName(d)
	case d.kind.key == "" && name != "":
		f.problems.add(at, "name: a tenant has only one %s, so it has no name", d.kind.noun)
	case d.kind.key == "":
		d.name = d.tenant
	case name == "":
		f.problems.add(at, "name: the name of the %s is needed", d.kind.noun)
	case urlPassword.MatchString(name):
		f.problems.add(at, "name: %s", urlPasswordProblem)
	case d.kind.name == kindTenant && tenant != "" && tenant != name:
		f.problems.add(at, "tenant: a tenant's ID is its name; leave tenant out")
	case d.kind.name == kindTenant:
		d.tenant = name
	case d.kind.name == kindGateway && d.tenant != defaultTenant:
		f.problems.add(at, "tenant: a gateway belongs to the cluster; write 'tenant: default', and list its tenants in spec")
	}

	if !tenantID.MatchString(d.tenant) {
		f.problems.add(at, "%v", errTenantID)
	}
	f.documents = append(f.documents, d)
}

// addKeep checks a Keep document, and records the object that it names.
func (f *Folder) addKeep(d *document) {
	kindName, name, _ := strings.Cut(d.name, "/")
	t := target{findKind(matchKeyword(kindName, Kinds())), d.tenant, name}
	switch {
	case t.kind == nil || name == "" || len(d.spec) > 0:
		f.problems.add(d.locate(""), "a Keep has no spec, and its name is KIND/NAME, such as Agent/helper")
	case !tenantID.MatchString(d.tenant):
		f.problems.add(d.locate(""), "%v", errTenantID)
	default:
		f.kept[t.identify()] = true
	}
}

func (f *Folder) setOwner(at, name string, hasMore bool) {
	switch {
	case !isOwnerName(name) || hasMore:
		f.problems.add(at, "an Owner has only a name, of 1 to 100 letters, digits and . _ - /")
	case f.owner != "":
		f.problems.add(at, "there is another Owner at %s; keep one of the two", f.ownerAt)
	default:
		f.owner = name
		f.ownerAt = at
	}
}

func isOwnerName(name string) bool {
	return name != "" && len(name) <= 100 && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789._-/") == ""
}

// matchKeyword returns the keyword that word spells in any letter case, or else word.
func matchKeyword(word string, keywords []string) string {
	i := slices.IndexFunc(keywords, func(keyword string) bool { return strings.EqualFold(word, keyword) })
	if i < 0 || slices.Contains(keywords, word) {
		return word
	}
	return keywords[i]
}

// suggest completes the problem with the known word that is close to word, or with all known words if they are few.
func suggest(word string, known []string, problem string) string {
	if near := config.ClosestMatch(word, known); near != "" {
		return problem + "; did you mean " + near + "?"
	}
	if len(known) == 0 || len(known) > 20 {
		return problem
	}
	return problem + "; use " + strings.Join(known, ", ")
}

// valueReader converts YAML nodes to JSON values, and records the line of each member.
type valueReader struct {
	*document
	variables Variables
	problems  *Problems
	values    int
}

func (r *valueReader) expand(n *yaml.Node, path string) *yaml.Node {
	expanded, err := r.variables.expand(n)
	if err != nil {
		r.addProblem(n, path, err.Error())
		return n
	}
	return expanded
}

func (r *valueReader) addProblem(n *yaml.Node, path, text string) {
	r.problems.add(r.file+":"+strconv.Itoa(n.Line), "%s: %s", formatPath(path), text)
}

// readMembers calls visit for each member of a mapping. at is the node of the member's name.
func (r *valueReader) readMembers(n *yaml.Node, path string, visit func(key string, at, value *yaml.Node)) {
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		switch key := pair[0]; {
		case key.Kind != yaml.ScalarNode || key.ShortTag() == "!!merge":
			r.addProblem(key, path, "the name of a member must be plain text; << is not supported")
		case isBlank(pair[1]) && strings.Contains(key.Value, ":"): // in {a:b}, the name includes b, which may be a secret
			r.addProblem(key, path, "a member has no value; put a space after the colon that ends its name")
		case seen[key.Value]:
			r.addProblem(key, joinPath(path, key.Value), "the member is set twice; keep one of the two")
		default:
			seen[key.Value] = true
			visit(key.Value, key, pair[1])
		}
	}
}

func (r *valueReader) readValue(n *yaml.Node, path string, depth int) any {
	if r.values > maxValues {
		return nil
	}
	if r.values++; r.values > maxValues || depth > maxDepth {
		r.values = maxValues + 1
		r.addProblem(n, "", "the document is too large or too deeply nested")
		return nil
	}

	switch n.Kind {
	case yaml.AliasNode:
		return r.readValue(n.Alias, path, depth+1)
	case yaml.MappingNode:
		members := object{}
		r.readMembers(n, path, func(key string, at, value *yaml.Node) {
			r.lines[joinPath(path, key)] = at.Line
			members[key] = r.readValue(value, joinPath(path, key), depth+1)
		})
		return members
	case yaml.SequenceNode:
		items := make([]any, len(n.Content))
		for i, item := range n.Content {
			r.lines[indexPath(path, i)] = item.Line
			items[i] = r.readValue(item, indexPath(path, i), depth+1)
		}
		return items
	}
	return r.readScalar(r.expand(n, path), path)
}

// leadingZero matches a number such as 0600. YAML 1.1 reads it as 384, and YAML 1.2 as 600.
var leadingZero = lazyregexp.New(`^[-+]?0[0-9_]`)

func (r *valueReader) readScalar(n *yaml.Node, path string) any {
	var flag bool
	switch tag := n.ShortTag(); {
	case isBlank(n): // YAML would mean null, and a forgotten value would clear the member
		r.addProblem(n, path, "the value is missing; write one, or remove the line for the default")
	case tag == "!!null":
	case tag == "!!str" || tag == "!!timestamp":
		return n.Value
	case tag == "!!bool" && n.Decode(&flag) == nil:
		return flag
	case (tag == "!!int" || tag == "!!float") && leadingZero.MatchString(n.Value):
		r.addProblem(n, path, "a number must not start with 0; remove the 0, or put the value in quotes")
	default:
		if tag == "!!int" || tag == "!!float" {
			if number, ok := readNumber(n); ok {
				return number
			}
		}
		r.addProblem(n, path, "JSON has no such value; remove the tag, or put the value in quotes")
	}
	return nil
}

func joinPath(path, member string) string {
	if path == "" {
		return member
	}
	return path + "." + member
}

func indexPath(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// formatPath returns the path of a member for a message, without control characters.
func formatPath(path string) string {
	if path == "" {
		return "spec"
	}
	quoted := strconv.Quote(path)
	return quoted[1 : len(quoted)-1]
}
