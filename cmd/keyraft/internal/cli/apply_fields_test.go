package cli

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/apply"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

type members = map[string]any

// fieldTrials is testdata/apply_fields.yaml, which explains its parts.
type fieldTrials struct {
	Needs []members
	Kinds map[string]struct {
		Path    string
		Objects []members
		Changes map[string]members
		Staying []string
		Fixed   []string
	}
	Changes map[string]members
	Samples []string
}

// fieldBench changes objects by hand, and applies their files.
type fieldBench struct {
	*applyEnv
	fieldTrials
	api      members  // the OpenAPI document
	key      string   // that belongs to the certificate of the samples
	accepted []func() // each repeats a change by hand, which the server may now refuse
}

var fieldNodeFlags = map[string]string{"dev": "true", "issuer-token-files": "default /run/token https://ci.example/keys"}

func newFieldBench(t *testing.T) *fieldBench {
	b := &fieldBench{applyEnv: watchNode(t, apitest.Start(t, fieldNodeFlags)).newEnv(t)}
	b.api = b.Expect(200, "GET", "/openapi.json", nil).JSON
	b.shortenOpenAPI(t)

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	b.key = encode("PRIVATE KEY", private)

	service, wiki := testpeer.NewService(t, "HTTP/localhost"), testsaml.New(t, "https://wiki.example")
	b.env["PROVIDER_KEY"] = b.key
	b.env["KEYTAB"] = base64.StdEncoding.EncodeToString(service.Keytab)

	text, err := os.ReadFile("testdata/apply_fields.yaml")
	require.NoError(t, err)
	filled := strings.NewReplacer(
		"$CERTIFICATE", apitest.ToJSON(encode("CERTIFICATE", certificate)), "$KEY", apitest.ToJSON(b.key), "$REALM", service.Realm,
		"$SP_METADATA", apitest.ToJSON(wiki.MetadataAsSP(t, false)),
		"$ENCRYPTING_SP_METADATA", apitest.ToJSON(strings.ReplaceAll(wiki.MetadataAsSP(t, true), ` use="signing"`, "")),
		"$IDP_METADATA", apitest.ToJSON(wiki.MetadataAsIDP(t)), "$NEXT_YEAR", time.Now().AddDate(1, 0, 0).Format(time.DateOnly),
	).Replace(string(text))
	require.NoError(t, yaml.Unmarshal([]byte(filled), &b.fieldTrials))

	for _, name := range []string{"alice", "other"} {
		b.Expect(201, "POST", "/admin/v1/users", members{"username": "user-" + name})
	}
	b.applyDocuments(b.Needs...)
	return b
}

// applyDocuments applies a folder with an owner. --take-over lets it give an agent back to the user whom its file names.
func (b *fieldBench) applyDocuments(documents ...members) cliResult {
	b.t.Helper()
	file := apitest.ToJSON(members{"items": append(slices.Clone(documents), members{"kind": "Owner", "name": "fields"})})
	got := cliCall{args: []string{"apply", "-f", "-", "--yes", "--take-over"}, env: b.env, stdin: file}.run(b.t)
	assert.Zero(b.t, got.code, "%s%s", got.out, got.err)
	return got
}

func (b *fieldBench) resolve(schema any) members {
	s, _ := schema.(members)
	if all, _ := s["allOf"].([]any); len(all) == 1 {
		return b.resolve(all[0])
	}
	if ref, isRef := s["$ref"].(string); isRef {
		return b.resolve(dig(b.api, strings.Split(ref, "/")[1:]...))
	}
	return s
}

func dig(v any, path ...string) any {
	for _, name := range path {
		parent, _ := v.(members)
		v = parent[name]
	}
	return v
}

// listFields returns the schema of each member that a request can set and a response shows, by its path.
func (b *fieldBench) listFields(schema any, prefix string) map[string]members {
	fields := map[string]members{}
	properties, _ := b.resolve(schema)["properties"].(members)
	for name, declared := range properties {
		s := b.resolve(declared)
		isReadOnly := dig(declared, "readOnly") == true || strings.HasPrefix(fmt.Sprint(dig(declared, "description")), "Read-only")
		switch {
		case isReadOnly, s["writeOnly"] == true, s["format"] == "password", prefix+name == "settings":
		case s["properties"] != nil:
			maps.Copy(fields, b.listFields(s, prefix+name+"."))
		default:
			fields[prefix+name] = s
		}
	}
	return fields
}

var wordInDescription = regexp.MustCompile("`(\\w+)`")

// guessValues returns values that fit a schema. The server may refuse most of them.
func (b *fieldBench) guessValues(schema any) (values []any) {
	s := b.resolve(schema)
	if listed, isEnum := s["enum"].([]any); isEnum {
		return listed
	}

	alternatives, _ := s["oneOf"].([]any)
	for _, alternative := range alternatives {
		values = append(values, b.guessValues(alternative)...)
	}

	switch s["type"] {
	case "boolean":
		values = []any{true, false}
	case "array":
		for _, item := range b.guessValues(s["items"]) {
			values = append(values, []any{item})
		}
	case "object":
		values = b.guessObjects(s)
	case "string":
		for _, sample := range b.Samples {
			values = append(values, sample)
		}
		for _, quoted := range wordInDescription.FindAllStringSubmatch(fmt.Sprint(s["description"]), -1) {
			values = append(values, quoted[1])
		}
	default:
		values = append(values, 7, 120, 7200)
	}
	return values
}

func (b *fieldBench) guessObjects(s members) (values []any) {
	properties, _ := s["properties"].(members)
	for _, sample := range b.Samples {
		if properties == nil {
			values = append(values, members{"other": sample}, members{sample: "other"})
			continue
		}
		texts := members{}
		for name, property := range properties {
			if b.resolve(property)["type"] == "string" {
				texts[name] = sample
			}
		}
		values = append(values, texts)
	}
	return values
}

// patchAt returns the merge patch that sets the member at a path.
func patchAt(path string, value any) members {
	if name, rest, isNested := strings.Cut(path, "."); isNested {
		return members{name: patchAt(rest, value)}
	}
	return members{path: value}
}

// managed is an object with its file.
type managed struct {
	document members
	path     string
	before   members // the response before any change by hand
}

func (b *fieldBench) create(kind string, document members) managed {
	document["kind"] = kind
	b.applyDocuments(document)
	assert.Contains(b.t, b.applyDocuments(document).out, "No changes", "%s %v differs from the file that has made it", kind, document["name"])
	path := b.Kinds[kind].Path
	switch name, _ := document["name"].(string); {
	case kind == "Application" || kind == "Subscription":
		path += "/" + dig(b.Expect(200, "GET", path, nil).JSON["items"].([]any)[0], "id").(string)
	case strings.ContainsAny(name, ":/"):
		path += "/~" + base64.RawURLEncoding.EncodeToString([]byte(name))
	case name != "":
		path += "/" + name
	}
	return managed{document, path, b.Expect(200, "GET", path, nil).JSON}
}

// changeByHand sends one of the patches, so that the field gets another value. It returns the server's refusals if none does.
func (b *fieldBench) changeByHand(o managed, field string, patches []members) (refusals []string, isChanged bool) {
	path := strings.Split(field, ".")
	for _, patch := range patches {
		method := "PATCH"
		if o.document["name"] == nil && o.document["kind"] != "Subscription" { // it has only PUT
			method = "PUT"
		}
		answer := b.Send(method, o.path, patch)
		if answer.Status != 200 {
			refusals = append(refusals, answer.Field("detail"))
		} else if !assert.ObjectsAreEqual(dig(o.before, path...), dig(answer.JSON, path...)) {
			b.accepted = append(b.accepted, func() { b.Send(method, o.path, patch) })
			return nil, true
		}
	}
	return refusals, false
}

// checkUndone applies the file after a change by hand. A field that stays must go back once the file names it.
func (b *fieldBench) checkUndone(o managed, field string, fields map[string]members, stays bool) {
	what, path := fmt.Sprintf("%s %v: %s", o.document["kind"], o.document["name"], field), strings.Split(field, ".")
	changed := b.Expect(200, "GET", o.path, nil).JSON
	plan := b.applyDocuments(o.document).out
	if word := fmt.Sprint(changed["state"]); field == "state" {
		assert.Contains(b.t, plan, word, "the plan does not show %s", what)
	} else {
		assert.Contains(b.t, plan, path[0], "the plan does not show %s", what)
	}

	if stays {
		assert.Equal(b.t, dig(changed, path...), dig(b.Expect(200, "GET", o.path, nil).JSON, path...), "%s must stay", what)
		named := maps.Clone(o.document)
		spec := members{}
		require.NoError(b.t, json.Unmarshal([]byte(apitest.ToJSON(o.document["spec"])), &spec))
		if spec == nil {
			spec = members{}
		}
		if inner, isNamed := spec[path[0]].(members); isNamed {
			inner[path[1]] = dig(o.before, path...)
		} else {
			spec[path[0]] = o.before[path[0]]
		}
		named["spec"] = spec
		b.applyDocuments(named)
	}

	after := b.Expect(200, "GET", o.path, nil).JSON
	for other := range fields {
		at := strings.Split(other, ".")
		assert.Equal(b.t, dig(o.before, at...), dig(after, at...), "%s was changed by hand, and now %s differs:\n%s", what, other, plan)
	}

	clear(o.before) // so that one fault does not fail all later fields
	maps.Copy(o.before, after)
}

// TestApplyNoticesAChangeByHandToEveryField takes the fields from the server's OpenAPI document, so it covers new ones.
func TestApplyNoticesAChangeByHandToEveryField(t *testing.T) {
	testsuite.Join(t, "sweeps")
	t.Parallel()
	b := newFieldBench(t)
	for _, kind := range apply.Kinds() {
		trial, isKnown := b.Kinds[kind]
		require.True(t, isKnown, "add the kind %s to testdata/apply_fields.yaml", kind)
		create := dig(b.api, "paths", trial.Path, "post")
		if create == nil {
			create = dig(b.api, "paths", trial.Path, "put")
		}
		fields := b.listFields(dig(b.resolve(dig(create, "requestBody")), "content", "application/json", "schema"), "")
		require.NotEmpty(t, fields, kind)
		var objects []managed
		for _, document := range trial.Objects {
			objects = append(objects, b.create(kind, document))
		}
		for _, field := range slices.Sorted(maps.Keys(fields)) {
			if !slices.Contains(trial.Fixed, field) {
				b.tryField(kind, objects, field, fields)
			}
		}
	}
	b.checkExportOfAllChanges()
}

// checkExportOfAllChanges makes as many of the changes as fit together, and takes the result to an empty cluster.
func (b *fieldBench) checkExportOfAllChanges() {
	for _, repeat := range b.accepted {
		repeat()
	}
	exported := b.run(0, "export", "-o", "json").out
	b.apply(0, exported).says("No changes").wroteNothing()
	var export apply.Export
	require.NoError(b.t, json.Unmarshal([]byte(exported), &export))
	empty := watchNode(b.t, apitest.Start(b.t, fieldNodeFlags)).newEnv(b.t)
	for _, name := range export.Variables {
		switch empty.env[name] = "whsec_" + base64.StdEncoding.EncodeToString([]byte(rand.Text())); {
		case strings.HasSuffix(name, "_KEYTAB"):
			empty.env[name] = b.env["KEYTAB"]
		case strings.HasSuffix(name, "_KEY"):
			empty.env[name] = b.key
		}
	}
	empty.apply(0, exported, "--yes") // it opens sign-up
	empty.Expect(201, "POST", "/admin/v1/users", members{"username": "user-other"})
	empty.apply(0, exported)
	empty.apply(0, b.enableVersions(exported), "--yes") // a version gets its copies only once it has been enabled, as it was here
	empty.apply(0, exported, "--yes")
	assert.Equal(b.t, b.run(0, "export").out, empty.run(0, "export").out)
}

// enableVersions returns an export in which no API that succeeds another is disabled.
func (b *fieldBench) enableVersions(exported string) string {
	var export apply.Export
	require.NoError(b.t, json.Unmarshal([]byte(exported), &export))
	for _, document := range export.Documents {
		if document.Spec["succeeds"] != nil {
			document.Spec["enabled"] = true
		}
	}
	return apitest.ToJSON(export)
}

func (b *fieldBench) tryField(kind string, objects []managed, field string, fields map[string]members) {
	patches := slices.DeleteFunc([]members{b.Kinds[kind].Changes[field], b.Changes[field]}, func(p members) bool { return p == nil })
	for _, value := range b.guessValues(fields[field]) {
		patches = append(patches, patchAt(field, value))
	}
	var refusals []string
	for _, o := range objects {
		refused, isChanged := b.changeByHand(o, field, patches)
		if isChanged {
			top, _, _ := strings.Cut(field, ".")
			isNamed := dig(o.document["spec"], strings.Split(field, ".")...) != nil
			b.checkUndone(o, field, fields, !isNamed && (field == "enabled" || slices.Contains(b.Kinds[kind].Staying, top)))
			return
		}
		refusals = append(refusals, refused...)
	}
	b.t.Errorf("no request has changed %s of the kind %s; add one to its changes in testdata/apply_fields.yaml. The server said: %q",
		field, kind, slices.Compact(refusals))
}
