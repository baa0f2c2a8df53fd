package arch

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const classesHeader = `# What each command and field is, by its options and by what its name and type imply.
# The files options.proto in fsm/command and fsm/state explain the words. A field that is missing has only defaults.
`

// TestProtobufClasses keeps the classes of all commands and fields in one table, so that a reviewer sees when a secret
// becomes visible or a change needs a weaker permission.
func TestProtobufClasses(t *testing.T) {
	var commands, fields []string
	for _, c := range allCommands() {
		commands = append(commands, formatClass(string(c.ProtoReflect().Descriptor().Name()), c.Kind().Class()))
	}
	for _, f := range replicatedFields(t) {
		if class := state.ClassOf(f); class != (state.FieldClass{}) {
			fields = append(fields, formatClass(string(f.Parent().Name()+"."+f.Name()), class))
		}
	}
	slices.Sort(commands)
	slices.Sort(fields)
	table := classesHeader + "\n" + strings.Join(commands, "") + "\n" + strings.Join(fields, "")

	path := filepath.Join("testdata", "classes.txt")
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(table), 0o644))
	}
	recorded, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Empty(t, cmp.Diff(string(recorded), table), "if that is meant, run: go test ./test/arch -run TestProtobuf -update")
}

// formatClass returns a line with the parts of a class that are set.
func formatClass(name string, class any) string {
	line := fmt.Sprintf("%-48s", name)
	parts := reflect.ValueOf(class)
	for i := range parts.NumField() {
		part, label := parts.Field(i), strings.ToLower(parts.Type().Field(i).Name)
		switch {
		case part.IsZero(), part.Kind() == reflect.Slice && part.Len() == 0:
		case part.Kind() == reflect.Bool:
			line += " " + label
		default:
			line += fmt.Sprintf(" %s=%v", label, part)
		}
	}
	return strings.TrimSpace(line) + "\n"
}

func TestAFieldThatSoundsSecretSaysWhetherItIs(t *testing.T) {
	suspect := regexp.MustCompile(`(password|secret|_token|sealed|keytab|phc)$`)
	for _, f := range replicatedFields(t) {
		if f.Kind() == protoreflect.StringKind && suspect.MatchString(string(f.Name())) {
			assert.NotEqual(t, state.Secrecy_BY_TYPE, state.ClassOf(f).Secrecy, "%s needs the option (secrecy)", f.FullName())
		}
	}
}

func TestOptionsFitTheirFields(t *testing.T) {
	for _, f := range replicatedFields(t) {
		class := state.ClassOf(f)
		shape := f.Kind().String()
		if f.IsList() {
			shape = "list"
		}

		switch class.Access {
		case state.Access_RESTRICTION, state.Access_PERMISSION:
			assert.Equal(t, "bool", shape, f.FullName())
		case state.Access_RIGHTS, state.Access_LIMITS:
			assert.Equal(t, "list", shape, f.FullName())
		case state.Access_LIFETIME:
			assert.Equal(t, "int64", shape, f.FullName())
		}
		if class.Bookkeeping == state.Bookkeeping_HIGH_WATER {
			assert.Contains(t, []string{"int64", "uint64"}, shape, f.FullName())
		}
		if class.KeyPart {
			assert.Equal(t, "string", shape, f.FullName())
		}
	}
}

func TestOptionsFitTheirCommands(t *testing.T) {
	for _, c := range allCommands() {
		class := c.Kind().Class()
		fields := c.ProtoReflect().Descriptor().Fields()
		if class.ByField || class.Urgency == command.Urgency_ESSENTIAL_AS_UPDATE {
			assert.Implements(t, (*interface{ GetExpect() uint64 })(nil), c)
		}
		if class.ByField {
			require.NotNil(t, fields.Get(0).Message(), "%T must begin with its record", c)
			assert.NotEmpty(t, state.KeyFields(fields.Get(0).Message()), "the record of %T needs the option (key_part)", c)
		}
	}
}

func allCommands() (all []command.Command) {
	for kind := range command.Kind(1000) {
		if c, err := command.New(kind, command.Version); err == nil {
			all = append(all, c)
		}
	}
	return all
}

// replicatedFields returns the fields of all records and commands.
func replicatedFields(t *testing.T) (all []protoreflect.FieldDescriptor) {
	for _, file := range protoFiles(t) {
		if strings.HasPrefix(file.Path(), "fsm/") {
			eachField(file.Messages(), func(f protoreflect.FieldDescriptor) { all = append(all, f) })
		}
	}
	require.NotEmpty(t, all)
	return all
}
