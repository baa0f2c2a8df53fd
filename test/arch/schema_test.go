package arch

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	_ "github.com/keyraft/keyraft/cluster/peer"
	_ "github.com/keyraft/keyraft/fsm/command"
	_ "github.com/keyraft/keyraft/fsm/state"
	_ "github.com/keyraft/keyraft/sdk/plugin"
)

// update adds fields and methods that are new to the schema's list, and never removes a line from it.
var update = flag.Bool("update", false, "bring the lists in testdata up to date")

// TestProtobufSchema checks that every released field of the records, commands and node protocol keeps its
// number, type and label. Old logs must replay, and different versions run in one cluster (I8). Add lines to
// testdata/schema_v1.txt with -update, and never edit them.
func TestProtobufSchema(t *testing.T) {
	path := filepath.Join("testdata", "schema_v1.txt")
	raw, err := os.ReadFile(path)
	if err != nil && !(*update && os.IsNotExist(err)) {
		t.Fatal(err)
	}

	var kept []string
	for line := range strings.Lines(string(raw)) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			kept = append(kept, line)
		}
	}

	now := schemaLines(t)
	if len(now) < 150 {
		t.Fatalf("found only %d lines of schema: are all files looked at?", len(now))
	}

	for _, line := range kept {
		assert.Contains(t, now, line, "%q is gone or was changed: nodes and logs of released versions still have it; add a field or a message instead", line)
	}

	var fresh []string
	for _, line := range now {
		if !slices.Contains(kept, line) {
			fresh = append(fresh, line)
		}
	}
	if len(fresh) == 0 {
		return
	}

	if !*update {
		t.Errorf("%d lines of schema are new, the first is %q: see \"Change a .proto file\" in docs/internals/recipes.md", len(fresh), fresh[0])
		return
	}

	if len(raw) == 0 {
		raw = []byte("# Every released protobuf field: message.field = number type label. Lines are only added.\n")
	}
	raw = append(raw, strings.Join(fresh, "\n")+"\n"...)
	require.NoError(t, os.MkdirAll("testdata", 0o755))
	require.NoError(t, os.WriteFile(path, raw, 0o644))
}

// TestProtobufNumbersAreUnique checks that field numbers are never reused. The new field would read the old
// field's data.
func TestProtobufNumbersAreUnique(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join("testdata", "schema_v1.txt"))
	require.NoError(t, err)
	owner := map[string]string{}
	for line := range strings.Lines(string(raw)) {
		name, rest, ok := strings.Cut(strings.TrimSpace(line), " = ")
		if !ok || strings.HasPrefix(line, "#") {
			continue
		}
		number, _, _ := strings.Cut(rest, " ")
		key := name[:strings.LastIndexByte(name, '.')] + " " + number
		if other, taken := owner[key]; taken && other != name {
			t.Errorf("%s and %s share number %s", other, name, number)
		}
		owner[key] = name
	}
}

// TestRecordsAndCommandsAreDeterministic forbids maps and floats, which could give equal states different
// bytes (I4).
func TestRecordsAndCommandsAreDeterministic(t *testing.T) {
	for _, file := range protoFiles(t) {
		if file.Package() == "keyraft.peer.v1" || file.Package() == "keyraft.plugin.v1" {
			continue // node and plug-in messages are not state
		}
		eachField(file.Messages(), func(f protoreflect.FieldDescriptor) {
			if f.IsMap() || f.Kind() == protoreflect.FloatKind || f.Kind() == protoreflect.DoubleKind {
				t.Errorf("%s is a map or a float; use a repeated message in one order, or a whole number", f.FullName())
			}
		})
	}
}

// handwrittenProto is the only .proto file without generated code (ADR 16).
const handwrittenProto = "internal/gateway/wire/delta.proto"

// protoFiles returns all .proto files except handwrittenProto, sorted by path. Each must be linked into this
// test so that its fields are checked.
func protoFiles(t *testing.T) (out []protoreflect.FileDescriptor) {
	t.Helper()
	root := "../.."
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path != root && holdsNoSource(d) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(d.Name(), ".proto") {
			return nil
		}

		name, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if name = filepath.ToSlash(name); name == handwrittenProto {
			return nil
		}

		file, err := protoregistry.GlobalFiles.FindFileByPath(name)
		if err != nil {
			return fmt.Errorf("%s: import its package in this test: %w", name, err)
		}
		out = append(out, file)
		return nil
	})

	require.NoError(t, err)
	return out
}

// schemaLines lists every field and every method, one a line.
func schemaLines(t *testing.T) (out []string) {
	for _, file := range protoFiles(t) {
		eachField(file.Messages(), func(f protoreflect.FieldDescriptor) {
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().FullName())
			}
			label := f.Cardinality().String()
			if oneof := f.ContainingOneof(); oneof != nil {
				label += " oneof:" + string(oneof.Name())
			}
			out = append(out, fmt.Sprintf("%s = %d %s %s", f.FullName(), f.Number(), kind, label))
		})
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				out = append(out, fmt.Sprintf("rpc %s(%s stream=%t) %s stream=%t", m.FullName(),
					m.Input().FullName(), m.IsStreamingClient(), m.Output().FullName(), m.IsStreamingServer()))
			}
		}
	}
	return append(out, handwrittenSchema(t)...)
}

var (
	handMessage = regexp.MustCompile(`^message (\w+) \{$`)
	handField   = regexp.MustCompile(`^(repeated )?(\w+) (\w+) = (\d+);`)
)

// handwrittenSchema returns the schema lines of handwrittenProto, which has only messages with plain fields.
func handwrittenSchema(t *testing.T) (out []string) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(handwrittenProto)))
	require.NoError(t, err)
	const pkg = "keyraft.gateway.v1."
	message, read := "", 0
	for line := range strings.Lines(string(raw)) {
		line = strings.TrimSpace(line)
		if m := handMessage.FindStringSubmatch(line); m != nil {
			message = m[1]
		} else if f := handField.FindStringSubmatch(line); f != nil && message != "" {
			kind, label := f[2], "optional"
			if kind[0] >= 'A' && kind[0] <= 'Z' {
				kind = pkg + kind
			}
			if f[1] != "" {
				label = "repeated"
			}
			out, read = append(out, fmt.Sprintf("%s%s.%s = %s %s %s", pkg, message, f[3], f[4], kind, label)), read+1
		}
	}
	text, _, _ := strings.Cut(string(raw), "\nmessage ")
	require.Equal(t, strings.Count(string(raw), " = ")-strings.Count(text, " = "), read, handwrittenProto)
	return out
}

func eachField(messages protoreflect.MessageDescriptors, fn func(protoreflect.FieldDescriptor)) {
	for i := range messages.Len() {
		m := messages.Get(i)
		for j := range m.Fields().Len() {
			fn(m.Fields().Get(j))
		}
		eachField(m.Messages(), fn)
	}
}
