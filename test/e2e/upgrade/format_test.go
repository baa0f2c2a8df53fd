package upgrade

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// format lists what a release understands of the replicated data.
type format struct {
	Level  uint64  `json:"feature_level"`
	Kinds  numbers `json:"command_kinds"`
	Tables numbers `json:"tables"`
	// Fields holds the field numbers of each command and record, by the full name of its message.
	Fields map[string]numbers `json:"fields"`
}

// numbers is a list of decimal numbers, each followed by a space. A string keeps the test data short.
type numbers string

func (n numbers) has(number int) bool {
	return slices.Contains(strings.Fields(string(n)), strconv.Itoa(number))
}

// readFormat reads a build's format from its sources.
func readFormat(t *testing.T, b build, level uint64) format {
	t.Helper()
	find := func(file, pattern string) [][]string {
		t.Helper()
		text, err := b.readSource(file)
		require.NoError(t, err)
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1)
		require.NotEmpty(t, found, "nothing in %s of %s matches %s", file, b.name, pattern)
		return found
	}
	f := format{Level: level, Fields: map[string]numbers{}}
	for _, m := range find("fsm/command/kinds.pb.go", `Kind = (\d+)`) {
		f.Kinds += numbers(m[1] + " ")
	}
	for _, m := range find("fsm/state/tables.go", `table\w+ +byte = 0x(\w\w)`) {
		number, err := strconv.ParseUint(m[1], 16, 8)
		require.NoError(t, err)
		f.Tables += numbers(fmt.Sprint(number, " "))
	}
	for _, m := range find(schemaFile, `(?m)^(keyraft\.(?:state|command)\.\S+)\.\w+ = (\d+) `) {
		f.Fields[m[1]] += numbers(m[2] + " ")
	}
	return f
}

// findMisfits describes each command kind, field and table of this build that has the wrong level for a
// release with the format f. An addition needs a higher level, and what the release knows must not.
func (f format) findMisfits() (found []string) {
	compare := func(what string, known bool, level uint64) {
		if known && level > f.Level {
			found = append(found, fmt.Sprintf("%s has level %d, but the release has used it at level %d", what, level, f.Level))
		}
		if !known && level <= f.Level {
			found = append(found, fmt.Sprintf("%s is new, but has level %d like the release; see fsm/command/level.go for the numbers of a new level", what, level))
		}
	}

	for k := range command.Kind(1 << 12) {
		if _, err := command.New(k, command.Version); err == nil {
			compare(fmt.Sprint("command kind ", k), f.Kinds.has(int(k)), command.KindLevel(k))
		}
	}

	for _, table := range state.Tables() {
		if !f.Tables.has(int(table.Number)) {
			compare("table "+table.Name, false, command.Level)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(f.Fields)) {
		message, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
		if err != nil {
			found = append(found, fmt.Sprintf("message %s: %v", name, err))
			continue
		}
		fields := message.Descriptor().Fields()
		for i := range fields.Len() {
			field := fields.Get(i)
			compare("field "+string(field.FullName()), f.Fields[name].has(int(field.Number())), command.FieldLevel(field.Number()))
		}
	}
	return found
}

// checkLevels fails if a command kind, a field or a table was added after the release without a higher feature
// level. cluster.CheckCommandLevel would let it through to the release's nodes.
func (r *recording) checkLevels(t *testing.T) {
	assert.Empty(t, r.Format.findMisfits())
	older := r.Format
	older.Level = command.Level
	older.Kinds = older.Kinds[len("1 "):]
	older.Tables = older.Tables[len("0 "):]
	older.Fields = map[string]numbers{"keyraft.state.v1.Cluster": "1 2 3 4 6 7 8 "}
	found := strings.Join(older.findMisfits(), "\n")
	for _, want := range []string{"command kind 1 is new", "table meta is new", "Cluster.issuer is new"} {
		assert.Contains(t, found, want, "the check does not find that %s", want)
	}
}

// eachRow calls visit for each row of a backup. fsm/snapshot.go describes the format.
func eachRow(backup []byte, visit func(key, value []byte)) {
	rest := backup[8:]
	next := func() []byte {
		end := 4 + binary.BigEndian.Uint32(rest)
		part := rest[4:end]
		rest = rest[end:]
		return part
	}
	next() // the header
	for key := next(); len(key) > 0; key = next() {
		visit(key, next())
	}
}

// countRows returns the number of rows in a backup, by the name of their table.
func countRows(backup []byte) map[string]int {
	counts := map[string]int{}
	eachRow(backup, func(key, _ []byte) { counts[state.TableByNumber(key[0]).Name]++ })
	return counts
}

// hashTables returns a hash of the rows of each table in a backup, by table number. The table 0x00 holds the
// running hash of all changes, so it also covers rows that were deleted again.
func hashTables(backup []byte) map[string]string {
	rows := map[byte][]byte{}
	eachRow(backup, func(key, value []byte) { rows[key[0]] = fmt.Appendf(rows[key[0]], "%x %x\n", key, value) })
	sums := map[string]string{}
	for table, text := range rows {
		sum := sha256.Sum256(text)
		sums[fmt.Sprintf("0x%02x", table)] = fmt.Sprintf("%x", sum[:8])
	}
	return sums
}

// fieldsNotFilled says why a recording lacks a record or a field of its level, by the name in the package keyraft.state.v1.
var fieldsNotFilled = map[string]string{
	"APIChange":            "work that is under way",
	"Migration":            "work that is under way",
	"Cluster.migration":    "work that is under way",
	"Cluster.is_copy":      "only a restore sets it, and checkBackup makes a copy",
	"AuthorizationRequest": "no row holds it",

	// The golden logs of fsm have these.
	"LinkedRoles.in_userinfo": "needs an OpenID provider with a userinfo endpoint",
	"LoginClaim.in_userinfo":  "needs an OpenID provider with a userinfo endpoint",
	"ProviderAccount.pauses":  "needs an OpenID provider that refuses a recheck",
}

// checkNewFieldsAreStored fails if no row of a backup has a field that the level of f has added.
func (f format) checkNewFieldsAreStored(t *testing.T, backup []byte) {
	t.Helper()
	isStored := map[protoreflect.FullName]bool{}
	eachRow(backup, func(key, value []byte) {
		table := state.TableByNumber(key[0])
		if table.Record == nil {
			return
		}
		record, err := table.DecodeRecord(value)
		require.NoError(t, err)
		require.NoError(t, protorange.Range(record.ProtoReflect(), func(at protopath.Values) error {
			if field := at.Index(-1).Step.FieldDescriptor(); field != nil {
				isStored[field.FullName()] = true
			}
			return nil
		}))
	})

	const records = "keyraft.state.v1."
	for _, name := range slices.Sorted(maps.Keys(f.Fields)) {
		record, isRecord := strings.CutPrefix(name, records)
		if !isRecord || fieldsNotFilled[record] != "" {
			continue
		}
		message, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
		require.NoError(t, err)
		for i, fields := 0, message.Descriptor().Fields(); i < fields.Len(); i++ {
			field := fields.Get(i)
			if command.FieldLevel(field.Number()) == f.Level && fieldsNotFilled[record+"."+string(field.Name())] == "" {
				assert.True(t, isStored[field.FullName()], "fill stores no %s", field.FullName())
			}
		}
	}
}

// checkRows fails if a backup has a table or a field that a release with the format f does not know.
func (f format) checkRows(t *testing.T, backup []byte) {
	t.Helper()
	reported := map[byte]bool{}
	eachRow(backup, func(key, value []byte) {
		table := state.TableByNumber(key[0])
		known := f.Tables.has(int(key[0]))
		if known && table.Record != nil {
			record, err := table.DecodeRecord(value)
			require.NoError(t, err)
			known = command.MessageLevel(record.ProtoReflect()) <= f.Level
		}
		if !known && !reported[key[0]] {
			reported[key[0]] = true
			t.Errorf("the table %q got a row or a field that level %d does not have; write it only from level %d on", table.Name, f.Level, f.Level+1)
		}
	})
}
