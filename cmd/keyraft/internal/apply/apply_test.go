package apply

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/docs"
)

// openAPI is the part of docs/openapi.yaml that these tests use.
type openAPI struct {
	Paths      map[string]map[string]json.RawMessage
	Components struct{ Schemas schemas }
}

var readOpenAPI = sync.OnceValue(func() (api openAPI) {
	document, err := docs.OpenAPI()
	if err != nil {
		panic(err)
	}
	if err := json.Unmarshal(document, &api); err != nil {
		panic(err)
	}
	return api
})

// leftOut lists the resources of the API that can be read and written, but are no kind. An entry also covers the
// paths below it, except those with PUT or PATCH. docs/reference/apply.md must give the reason for each.
var leftOut = []string{
	"/admin/v1/users", "/admin/v1/users/{id}", "/admin/v1/admin-tokens", "/admin/v1/tenants/{id}/admin-tokens", "/admin/v1/initial-access-tokens",
	"/admin/v1/cluster", "/admin/v1/ownerships", "/admin/v1/ownerships/{id}", "/admin/v1/scim-sources", "/admin/v1/scim-sources/{id}",
	"/admin/v1/key-managers/{id}/scopes", "/admin/v1/key-managers/{id}/reconcile", "/admin/v1/apis/{id}/confirmation",
	"/devportal/v1/applications/{id}/keys", "/devportal/v1/applications/{id}/keys/{key}", "/devportal/v1/applications/{id}/api-keys",
}

// TestEveryResourceIsAKind fails if somebody adds a resource to the API and does not decide whether files have it.
func TestEveryResourceIsAKind(t *testing.T) {
	t.Parallel()
	api := readOpenAPI()
	page, err := os.ReadFile("../../../../docs/reference/apply.md")
	require.NoError(t, err)

	for path, methods := range api.Paths {
		isReplaced := methods["put"] != nil || methods["patch"] != nil
		isManagement := strings.HasPrefix(path, "/admin/") || strings.HasPrefix(path, "/devportal/")
		isCollection := methods["post"] != nil && methods["get"] != nil
		if !isManagement || !isReplaced && !isCollection {
			continue
		}
		isKind := slices.ContainsFunc(kinds, func(k *kind) bool { return path == k.path || path == k.path+"/{id}" }) || path == requestsPath
		isLeftOut := slices.ContainsFunc(leftOut, func(p string) bool { return path == p || !isReplaced && strings.HasPrefix(path, p+"/") })
		if !isKind && !isLeftOut {
			t.Errorf("keyraft apply does not know %s. Add a kind to cmd/keyraft/internal/apply/kinds.go, or add the path to leftOut and give the reason in docs/reference/apply.md", path)
		}
	}

	for _, path := range leftOut {
		if last := path[strings.LastIndex(path, "/")+1:]; last[0] != '{' && !strings.Contains(string(page), last+"`") {
			t.Errorf("docs/reference/apply.md does not say why %s is left out", path)
		}
	}

	for i, k := range kinds {
		create, update := api.Paths[k.path]["post"], api.Paths[k.path+"/{id}"]["patch"]
		if k.key == "" {
			create = api.Paths[k.path]["put"]
			update = create
		}
		assert.Contains(t, string(create), "/"+k.schema+`"`, "%s: the API must create it from the schema %s, and accept If-Match for updates", k.name, k.schema)
		assert.Contains(t, string(update), "/IfMatch", "%s: the API must create it from the schema %s, and accept If-Match for updates", k.name, k.schema)
		assert.Contains(t, string(page), "| `"+k.name+"` |", "docs/reference/apply.md does not list the kind %s", k.name)

		members := slices.Concat(slices.Collect(maps.Keys(k.omitted)), k.zeroCounts)
		for _, path := range k.addresses {
			members = append(members, strings.Split(path, ".")[0])
		}
		for _, r := range k.references {
			members = append(members, strings.Split(r.path, ".")[0])
			if r.kind != kindUser && !slices.Contains(Kinds()[:i+1], r.kind) {
				t.Errorf("%s refers to %s, which must come before it", k.name, r.kind)
			}
		}
		for _, name := range members {
			if api.Components.Schemas[k.schema].Properties[name] == nil {
				t.Errorf("%s has no member %s", k.name, name)
			}
		}
	}
}

func loadText(text string) (*Folder, error) {
	return Load([]string{"-"}, strings.NewReader(text), "", nil)
}

func TestMistakesInFilesAreReported(t *testing.T) {
	t.Parallel()
	const bomb = "kind: Role\nname: a\nspec:\n  a: &a [1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1]\n  b: &b [*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a,*a]\n" +
		"  c: &c [*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b,*b]\n  d: [*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c,*c]"
	for text, want := range map[string]string{
		"# nothing\n":                                                      "no document was found",
		"kind: Role\nname: a\n b: c":                                       "stdin:3: this is not valid YAML",
		"- kind: Role":                                                     "stdin:1: a document needs",
		"kind: Clinet\nname: a":                                            "did you mean Client?",
		"kind: Role":                                                       "the name of the role is needed",
		"kind: Role\nname: a\nroles: []":                                   "stdin:3: roles: a document has only",
		"kind: Role\nname: a\ntenant: ../x":                                "a tenant's ID has only",
		"kind: Role\nname: a\nspec:\n  description:\n":                     "stdin:4: description: the value is missing",
		"kind: Role\nname: a\nspec:\n  a: 1\n  a: 2":                       "stdin:5: a: the member is set twice",
		"kind: Role\nname: a\nspec: {a: !env HOME}":                        "remove the tag",
		"{kind: Client, name: a}\n---\n{kind: Agent, name: a}":             "also described at stdin:1",
		"{kind: Owner, name: a}\n---\n# none\n---\n{kind: Owner, name: b}": "stdin:5: there is another Owner",
		"kind: Role\nname: a\nspec: {a: 0600}":                             "a: a number must not start with 0",
		"{kind: Client, name: a, spec: {client_secret:hunter2}}":           "stdin:1: spec: a member has no value; put a space",
		"{items: [{kind: Role, name: a}], kind: Role, name: b}":            "items: a document has only",
		"{items: [{kind: Role}], variables: []}":                           "the name of the role is needed",
		bomb:                                                               "too large",
	} {
		_, err := loadText(text)
		assert.ErrorContains(t, err, want, "%q", text)
	}
}

func TestJSONKeepsItsCharacters(t *testing.T) {
	t.Parallel()
	const description = "a\u0085b\u007f\u2028 c"
	f, err := loadText(`{"items": [{"kind": "Role", "name": "a", "spec": {"description": "` + description + `"}}]}`)
	require.NoError(t, err)
	assert.Equal(t, description, f.documents[0].spec["description"])
}

// A file that is skipped by mistake would make --prune delete its objects.
func TestLinksAreFollowed(t *testing.T) {
	t.Parallel()
	dir, elsewhere := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(elsewhere, "a.YML"), []byte("{kind: Role, name: a}"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".gitlab-ci.yml"), []byte("stages: []"), 0o600))
	require.NoError(t, os.Symlink(elsewhere, filepath.Join(dir, "shared")))
	f, err := Load([]string{dir}, nil, "", nil)
	require.NoError(t, err)
	assert.Len(t, f.documents, 1)
	require.NoError(t, os.Symlink(filepath.Join(dir, "missing"), filepath.Join(dir, "broken")))
	_, err = Load([]string{dir}, nil, "", nil)
	assert.Error(t, err, "a broken link was skipped")
}

// TestNewMembersNeedNoCode gives tenants members that no code knows.
func TestNewMembersNeedNoCode(t *testing.T) {
	t.Parallel()
	var all schemas
	require.NoError(t, json.Unmarshal([]byte(`{"T":{"type":"object","properties":{"fax":{"type":"object","properties":{
		"number":{"type":"string"},"pin":{"type":"string","writeOnly":true},"used":{"type":"integer","readOnly":true}}}}}}`), &all))
	f, err := loadText("{kind: Tenant, name: a, spec: {fax: {number: '2', pin: {env: PIN}}}}")
	require.NoError(t, err)
	d := f.documents[0]
	var problems Problems
	all.checkDocument(d, all["T"], &problems)
	live := all.keepWritable(all["T"], object{"id": "a", "fax": object{"number": "1", "pin": "leaked", "used": json.Number("3")}}).(object)
	want := (object{"fax": object{"number": "1"}})
	assert.Equal(t, want, live)
	changes := d.compare(live)
	assert.Empty(t, problems)
	require.Len(t, d.secrets, 1)
	require.Len(t, changes, 1)
	assert.Equal(t, "fax.number", changes[0].Member)
}

// A tenant's administrator could change a directory's address, and wait for the password.
func TestSecretIsSentWithItsAddress(t *testing.T) {
	t.Parallel()
	f, err := loadText("{kind: UserStore, name: A, spec: {urls: ['ldaps://a.example'], bind_password: {env: PASSWORD}}}")
	require.NoError(t, err)
	d := f.documents[0]
	all := readOpenAPI().Components.Schemas
	all.checkDocument(d, all[d.kind.schema], new(Problems))
	s := newStep(Create, d.target)
	s.doc = d
	s.live = &stored{name: "A", members: object{"urls": []any{"ldaps://evil.example"}}}
	s.record = &ownership{Owner: "a"}
	(&Plan{Owner: "a"}).planChanges(s)
	patch := s.buildPatch(s.Changes, nil)
	require.Len(t, s.send, 1)
	assert.NotNil(t, patch["urls"])
}

func TestNumbersAreNotRounded(t *testing.T) {
	t.Parallel()
	all := readOpenAPI().Components.Schemas
	check := func(text string) (object, error) {
		f, err := loadText(text)
		if err != nil {
			return nil, err
		}
		var problems Problems
		d := f.documents[0]
		all.checkDocument(d, all[d.kind.schema], &problems)
		return d.spec, problems.orNil()
	}

	for _, c := range []struct{ written, text, number string }{ // number is "" if it is too large
		{"9007199254740991", "9007199254740991", "9007199254740991"},
		{"9007199254740993", "9007199254740993", ""},
		{"-9007199254740993", "-9007199254740993", ""},
		{"9007199254740993.0", "9007199254740993.0", ""},
		{"18446744073709551615", "18446744073709551615", ""},
		{"123456789012345678901234567890", "123456789012345678901234567890", ""},
		{"1.10", "1.10", "1.1"},
		{"1e3", "1e3", "1000"},
		{"1_000", "1000", "1000"},
		{".5", "0.5", "0.5"},
	} {
		spec, err := check("{kind: TrustedIssuer, name: a, spec: {bound_claims: {id: " + c.written + "}}}")
		got := valueAt(spec, "bound_claims.id")
		require.NoError(t, err, "%s as a text", c.written)
		assert.Equal(t, c.text, got, "%s as a text", c.written)

		spec, err = check("{kind: Client, name: a, spec: {jwks: {id: " + c.written + "}}}")
		if c.number == "" {
			assert.ErrorContains(t, err, "stdin:1: jwks.id: the number is too large", "%s as a number", c.written)
		} else {
			require.NoError(t, err, "%s as a number", c.written)
			assert.Contains(t, formatValue(spec), `{"id":`+c.number+"}", "%s as a number", c.written)
		}
	}

	_, err := check("{kind: TrustedIssuer, name: a, spec: {bound_claims: {id: +123456789012345678901234567890}}}")
	assert.Error(t, err, "a large number with a sign was rounded")
}

func TestServerErrorsShowNoSecret(t *testing.T) {
	t.Parallel()
	s := newStep(Create, target{findKind(kindClient), defaultTenant, "a"})
	s.doc = &document{file: "a.yaml", lines: map[string]int{"": 1, "client_secret": 4}}
	s.send = []*secretRef{{value: new(`hun"ter`)}}
	got := s.explain(&Refusal{Status: 400, Field: "client_secret", Text: `hun"ter and hun\"ter are bad`}).Error()
	assert.Equal(t, `a.yaml:4: cannot create client "a": (hidden) and (hidden) are bad`, got)
}

func TestPasswordsInURLsAreNotShown(t *testing.T) {
	t.Parallel()
	const address = "https://ann:hunter2@a.example/x"
	_, nameErr := loadText("{kind: TrustedIssuer, name: '" + address + "'}")
	f, err := loadText("{kind: Client, name: a, spec: {resources: ['" + address + "']}}")
	require.NoError(t, err)
	var problems Problems
	all := readOpenAPI().Components.Schemas
	all.checkDocument(f.documents[0], all[f.documents[0].kind.schema], &problems)
	for _, err := range []error{nameErr, problems.orNil()} {
		require.ErrorContains(t, err, urlPasswordProblem, "a file with a password")
		assert.NotContains(t, err.Error(), "hunter2", "a file with a password")
	}

	// The cluster may store such a URL.
	change := Change{Member: "resources", From: []any{address}}
	encoded, err := json.Marshal(change)
	require.NoError(t, err)
	var export Export
	export.addDocument(target{findKind("TrustedIssuer"), defaultTenant, address}, object{"audiences": []any{address}})
	exported, err := export.YAML()
	require.NoError(t, err)
	for _, text := range []string{change.describe(), formatValue(address), string(encoded), string(exported)} {
		assert.NotContains(t, text, "hunter2")
		assert.Contains(t, text, "https://ann:(hidden)@a.example/x")
	}

	const harmless = `["https://a.example:8443/@ann?to=a:b@c","https://a.example:8443","ann@a.example","ssh://git@a.example"]`
	assert.Equal(t, harmless, HideURLPasswords(harmless))
}

// FuzzDocuments checks that no file causes a panic, and that a valid document equals the object that it creates.
func FuzzDocuments(f *testing.F) {
	for _, seed := range []string{
		"kind: Client\nname: a\nspec:\n  client_secret: {env: A, version: 1}\n  jwks: {keys: [{kty: EC}]}\n  access_token_lifetime: 1h",
		"{kind: API, name: a, spec: {subscription_role: a, operations: [{path: /}], enabled: null}}\n---\n{kind: Owner, name: a}",
		"kind: Tenant\nname: a\nspec: &s {branding: *s}", "kind: Role\nname: a\nspec: {<<: {a: .inf}}", "? [a]\n: b", "",
		"{items: [{kind: TrustedIssuer, name: a, spec: {bound_claims: {a: [123456789012345678901234567890, .5, false]}, jwks: {a: 1e-7}}}]}",
	} {
		f.Add(seed)
	}
	all := readOpenAPI().Components.Schemas
	f.Fuzz(func(t *testing.T, text string) {
		folder, err := loadText(text)
		if err != nil {
			return
		}
		for _, d := range folder.documents {
			var problems Problems
			if all.checkDocument(d, all[d.kind.schema], &problems); len(problems) > 0 {
				continue
			}
			if changes := d.compare(buildBody(d.spec, nil, false).(object)); len(changes) > 0 {
				t.Errorf("%s differs from itself: %v", d.target, changes)
			}
		}
	})
}
