package apply

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// ExportOptions selects what Export reads.
type ExportOptions struct {
	Tenant string   // "" for all tenants that the caller may list
	Kinds  []string // empty for all; each must be one of Kinds()
	Owner  string   // if set, the export has an Owner document of this name
}

// Exported is one document of an export.
type Exported struct {
	Kind   string         `json:"kind" yaml:"kind"`
	Name   string         `json:"name,omitempty" yaml:"name,omitempty"`
	Tenant string         `json:"tenant,omitempty" yaml:"tenant,omitempty"`
	Spec   map[string]any `json:"spec,omitempty" yaml:"spec,omitempty"`

	file string

	openAPI     string // the text of an API's document, which Spec has too
	openAPIFile string // its path from the tenant's folder
}

// Export is the configuration of a cluster. It holds no secrets.
type Export struct {
	Documents []Exported `json:"items"`
	// Variables lists the environment variables that the documents name instead of secrets.
	Variables []string `json:"variables,omitempty"`
	// Skipped names the objects that are not configuration, by the reason.
	Skipped map[string][]string `json:"skipped,omitempty"`
	// Dependents names each object that is left out because of a client that it names, with the reason.
	Dependents []string `json:"dependents,omitempty"`
	// Restrictions names what limits access in this cluster, but not in one that is set up from the export.
	Restrictions []string `json:"restrictions,omitempty"`

	cluster *cluster
}

// NewExport reads the configuration. Two exports of the same configuration are equal byte for byte. The export
// is not a snapshot: it may contain only some of the changes that others make while it runs.
//
// The error is of type Problems if the options are wrong.
func NewExport(ctx context.Context, call Caller, o ExportOptions) (*Export, error) {
	o.Kinds = slices.Clone(o.Kinds)
	for i, name := range o.Kinds {
		if o.Kinds[i] = matchKeyword(name, Kinds()); findKind(o.Kinds[i]) == nil {
			return nil, Problems{"--kind: " + suggest(name, Kinds(), "there is no such kind")}
		}
	}

	e := &Export{Documents: []Exported{}, Skipped: map[string][]string{}}
	if o.Owner != "" {
		if !isOwnerName(o.Owner) {
			return nil, Problems{"--owner: the name needs 1 to 100 letters, digits and . _ - /"}
		}
		e.Documents = append(e.Documents, Exported{Kind: kindOwner, Name: o.Owner, file: "owner.yaml"})
	}

	var err error
	if e.cluster, err = connect(ctx, call); err != nil {
		return nil, err
	}
	tenants, err := e.listTenants(ctx, o.Tenant)
	if err != nil {
		return nil, fmt.Errorf("list the tenants: %w", err)
	}

	for _, tenant := range tenants {
		if err := e.addTenant(ctx, tenant, o.Kinds); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// tenantID matches what is safe as the name of a folder. Every valid ID of a tenant matches.
var tenantID = lazyregexp.New(`^[a-z0-9][a-z0-9.-]*$`)

var errTenantID = errors.New("a tenant's ID has only a-z, 0-9, '-' and '.'")

func (e *Export) listTenants(ctx context.Context, only string) ([]string, error) {
	tenants := []string{only}
	if only == "" {
		all, err := listAll[struct{ ID, State string }](ctx, e.cluster, findKind(kindTenant).path)
		if hasStatus(err, http.StatusForbidden) { // the caller administers one tenant
			return []string{defaultTenant}, nil
		}
		if err != nil {
			return nil, err
		}
		tenants = nil
		for _, t := range all {
			if t.State != "deleting" {
				tenants = append(tenants, t.ID)
			}
		}
	}
	if slices.ContainsFunc(tenants, func(id string) bool { return !tenantID.MatchString(id) }) {
		return nil, errTenantID
	}
	return slices.Sorted(slices.Values(tenants)), nil
}

// readAll returns the responses for all objects of a kind in a tenant, sorted by name.
func (e *Export) readAll(ctx context.Context, k *kind, tenant string) ([]object, error) {
	if k.name == kindGateway {
		return e.readGateways(ctx, tenant)
	}
	if k.name == kindSubscription {
		return e.readSubscriptions(ctx, tenant)
	}
	if k.name == kindApplication {
		list, err := e.cluster.listApplications(ctx, tenant)
		return slices.SortedFunc(slices.Values(list.all), k.compareNames), err
	}
	at := tenantPrefix(tenant) + k.path
	if k.name == kindTenant {
		at += "/" + tenant
	} else if k.key != "" {
		all, err := listAll[object](ctx, e.cluster, at)
		slices.SortFunc(all, k.compareNames)
		return all, err
	}
	var one object
	err := e.cluster.get(ctx, at, &one)
	return []object{one}, err
}

func (k *kind) compareNames(a, b object) int {
	return strings.Compare(textOf(a, k.key), textOf(b, k.key))
}

// addTenant adds a tenant's objects of the named kinds, or of all kinds if only is empty.
func (e *Export) addTenant(ctx context.Context, tenant string, only []string) error {
	from := &selection{export: e, tenant: tenant, byKind: map[*kind][]*candidate{}}
	var all []*candidate
	for _, k := range kinds {
		if len(only) > 0 && !slices.Contains(only, k.name) {
			continue
		}
		found, err := e.addKind(ctx, from, k)
		if err != nil {
			return fmt.Errorf("export the kind %s of tenant %s: %w", k.name, formatValue(tenant), err)
		}
		all = append(all, found...)
	}

	e.Restrictions = append(e.Restrictions, listLostRestrictions(all)...)
	from.nameLostSubjects()
	if err := from.nameLostBlocks(ctx, only); err != nil {
		return fmt.Errorf("read the subscriptions of tenant %s: %w", formatValue(tenant), err)
	}
	if err := e.keepCopiesOut(ctx, tenant, all); err != nil {
		return err
	}
	return e.addKeepDocuments(ctx, tenant, all)
}

// addKind adds the documents of one kind, and returns all its objects, including those that are left out.
func (e *Export) addKind(ctx context.Context, from *selection, k *kind) ([]*candidate, error) {
	found, err := from.selectKind(ctx, k)
	if err != nil {
		return nil, err
	}
	if err := from.dropUnknownOwners(ctx, found); err != nil {
		return nil, err
	}
	if err := e.addCandidates(ctx, found); err != nil {
		return nil, err
	}
	return found, nil
}

func (e *Export) addCandidates(ctx context.Context, all []*candidate) error {
	documents := make([]*exportedOpenAPI, len(all))
	err := runTogether(len(all), nil, func(i int) (err error) {
		if all[i].kind.name == kindAPI && !all[i].isLeftOut() {
			documents[i], err = e.cluster.readOpenAPI(ctx, all[i].target)
		}
		return err
	}, nil)
	if err != nil {
		return err
	}

	for i, c := range all {
		switch {
		case c.reason != "":
			e.Skipped[c.reason] = append(e.Skipped[c.reason], c.target.String())
		case c.missing != "":
			e.Dependents = append(e.Dependents, fmt.Sprintf("%s, because it names the client %s, which is left out or deleted", c.target, formatValue(c.missing)))
		default:
			members, err := e.cluster.toFileForm(ctx, c.target, c.raw)
			if err != nil {
				return err
			}

			if secret := c.kind.findSecret(c.raw); secret != "" {
				members[secret] = object{"set": true}
			}
			if c.kind.name == kindIssuer && members["issuer"] == c.name { // the default
				delete(members, "issuer")
			}
			for _, name := range []string{"enabled", "approved"} { // or else the file would undo a later withdrawal
				if members[name] == true {
					delete(members, name)
				}
			}
			delete(members, secretEndMember) // it belongs to a secret that the export lacks
			if c.hasNoKeyManager() {         // a cluster creates such an API only if it is disabled
				members["enabled"] = false
			}

			if c.isExternalKeyManager() {
				if err := e.shortenKeyManager(ctx, c.target, members); err != nil {
					return err
				}
			}

			e.addDocument(c.target, members)
			if documents[i] == nil {
				continue
			}
			if err := e.addOpenAPI(c.target, documents[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// addKeepDocuments adds a Keep document for each object that is left out, but that a folder owns. Without it,
// applying the export with --prune would delete the object.
func (e *Export) addKeepDocuments(ctx context.Context, tenant string, all []*candidate) error {
	if !slices.ContainsFunc(all, (*candidate).isLeftOut) {
		return nil
	}

	records, err := listAll[ownership](ctx, e.cluster, tenantPrefix(tenant)+ownershipsPath)
	if err := ignoreStatus(err, http.StatusForbidden); err != nil { // such a caller cannot apply files either
		return fmt.Errorf("read the ownership records of tenant %s: %w", formatValue(tenant), err)
	}

	atRisk := map[string]bool{}
	recordOf := map[string]string{} // by the object's ID
	for _, record := range records {
		atRisk[record.Name] = true
		if record.ObjectID != "" {
			recordOf[record.ObjectID] = record.Name
		}
	}
	for _, c := range all {
		if !c.isLeftOut() { // a developer's application may have the name of an exported one
			delete(atRisk, c.identify().record)
		}
	}

	for _, c := range all {
		record, name := c.identify().record, c.kind.name+"/"+c.name
		if recorded := recordOf[textOf(c.raw, "id")]; c.kind.hasID() && recorded != "" { // it may have had another name
			record, name = recorded, recorded
		}
		if atRisk[record] && c.isLeftOut() {
			delete(atRisk, record) // several applications may have this name
			name = escapeVariables(HideURLPasswords(name))
			e.Documents = append(e.Documents, Exported{Kind: kindKeep, Name: name, Tenant: tenant, file: path.Join(tenant, "keep.yaml")})
		}
	}
	return nil
}

func (e *Export) addDocument(t target, members object) {
	doc := Exported{
		Kind: t.kind.name, Name: escapeVariables(HideURLPasswords(t.name)), Tenant: t.tenant,
		file: path.Join(t.tenant, path.Base(t.kind.path)+".yaml"),
	}
	doc.Spec, _ = e.convertValue(members, []string{"secret", t.tenant, t.kind.noun, t.name}).(object)
	if t.kind.name == kindSubscription {
		doc.Name = ""
	}
	if t.kind.name == kindTenant {
		doc.Tenant = ""
		doc.file = path.Join(t.tenant, "tenant.yaml")
	}
	e.Documents = append(e.Documents, doc)
}

var notInVariable = lazyregexp.New(`[^A-Z0-9]+`)

// convertValue returns v with numbers that YAML can write, and with a reference for each secret. words are the
// parts of the name of such a secret's variable.
func (e *Export) convertValue(v any, words []string) any {
	switch v := v.(type) {
	case string:
		return escapeVariables(HideURLPasswords(v))
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n
		}
		fraction, _ := v.Float64()
		return fraction
	case []any:
		for i, item := range v {
			v[i] = e.convertValue(item, words)
		}
	case object:
		if isSecretPlaceholder(v) {
			return object{"env": e.addVariable(words)}
		}
		for _, name := range slices.Sorted(maps.Keys(v)) {
			v[name] = e.convertValue(v[name], append(slices.Clip(words), name))
		}
	}
	return v
}

// plainWords matches the words of a variable if its name can be read in only one way.
var plainWords = lazyregexp.New(`^secret\n[a-z0-9]+\n[A-Za-z ]+\n[a-z0-9]+\n(connection\n)?[a-z0-9]+(_[a-z0-9]+)*$`)

// addVariable returns the name of a secret's environment variable. The name depends on no other object, and no
// other secret can get it: otherwise a new object could take over a variable, and receive its value.
func (e *Export) addVariable(words []string) string {
	name := notInVariable.ReplaceAllString(strings.ToUpper(strings.Join(words, "_")), "_")
	if exact := strings.Join(words, "\n"); !plainWords.MatchString(exact) {
		sum := sha256.Sum256([]byte(exact))
		name = strings.Replace(name, "_", fmt.Sprintf("__%X_", sum[:8]), 1) // no plain name has two underscores in a row
	}
	e.Variables = append(e.Variables, name)
	return name
}

// Files returns the text of each file by its path, which has slashes. Each tenant has a folder with one file
// for each kind, and with the OpenAPI documents of its APIs.
func (e *Export) Files() (map[string][]byte, error) {
	byFile := map[string][]Exported{}
	files := map[string][]byte{}
	for _, doc := range e.Documents {
		byFile[doc.file] = append(byFile[doc.file], doc.withOpenAPIFile(files))
	}

	for name, docs := range byFile {
		var err error
		if files[name], err = encodeDocuments(docs); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// YAML returns all documents as one YAML stream.
func (e *Export) YAML() ([]byte, error) { return encodeDocuments(e.Documents) }

func encodeDocuments(docs []Exported) ([]byte, error) {
	texts := make([][]byte, len(docs))
	for i, doc := range docs {
		var err error
		if texts[i], err = encodeDocument(doc); err != nil {
			return nil, fmt.Errorf("encode the %s %s: %w", doc.Kind, cmp.Or(doc.Name, doc.Tenant), err)
		}
	}
	return bytes.Join(texts, []byte("---\n")), nil
}
