package fsm

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// neverStored says why a message is in no command and no row, although it has fields of the newest level.
var neverStored = map[protoreflect.FullName]string{
	"keyraft.state.v1.AuthorizationRequest": "the browser carries it, sealed, and the state machine never opens it",
}

// schemaNames is a set of the full names of commands, fields and enum values.
type schemaNames map[protoreflect.FullName]bool

// addSet adds what is set in m and in its nested messages.
func (names schemaNames) addSet(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		names[f.FullName()] = true
		switch {
		case f.Enum() != nil && !f.IsList():
			names[f.Enum().Values().ByNumber(value.Enum()).FullName()] = true
		case f.Message() == nil:
		case f.IsList():
			for i := range value.List().Len() {
				names.addSet(value.List().Get(i).Message())
			}
		default:
			names.addSet(value.Message())
		}
		return true
	})
}

func (names schemaNames) addCommands(cmds ...command.Command) {
	for _, c := range cmds {
		names[c.ProtoReflect().Descriptor().FullName()] = true
		names.addSet(c.ProtoReflect())
	}
}

// addPossible adds what m and its nested messages can hold at a feature level.
func (names schemaNames) addPossible(m protoreflect.MessageDescriptor, level uint64) {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if command.FieldLevel(f.Number()) > level || names[f.FullName()] {
			continue
		}

		names[f.FullName()] = true
		if f.Message() != nil {
			names.addPossible(f.Message(), level)
		}
		for j := 0; f.Enum() != nil && j < f.Enum().Values().Len(); j++ {
			if value := f.Enum().Values().Get(j); command.FieldLevel(protoreflect.FieldNumber(value.Number())) <= level {
				names[value.FullName()] = true
			}
		}
	}
}

// listStorable returns all that the log and the rows can hold at a feature level.
func listStorable(level uint64) schemaNames {
	names := schemaNames{}
	for k := range command.Kind(1 << 12) {
		if c, err := command.New(k, command.Version); err == nil && command.KindLevel(k) <= level {
			names[c.ProtoReflect().Descriptor().FullName()] = true
			names.addPossible(c.ProtoReflect().Descriptor(), level)
		}
	}
	for _, table := range state.Tables() {
		if table.Record != nil {
			names.addPossible(table.Record.ProtoReflect().Descriptor(), level)
		}
	}
	return names
}

// listFrozen returns what the golden entries hold, and the accepted commands and the rows of the newest level's golden logs.
func listFrozen(t *testing.T) schemaNames {
	names := schemaNames{}
	for _, g := range goldenCases() {
		names.addCommands(g.make)
	}

	for _, script := range goldenLogs()[command.Level] {
		l := &goldenLog{n: newEmptyNode(t), level: command.Level}
		l.observe = func(cmds []command.Command) {
			names.addCommands(cmds...)
			require.NoError(t, l.n.db.Scan(nil, nil, func(key, value []byte) error {
				table := state.TableByNumber(key[0])
				if table.Record == nil {
					return nil
				}
				record, err := table.DecodeRecord(value)
				if err == nil {
					names.addSet(record.ProtoReflect())
				}
				return err
			}))
		}
		script(l)
	}
	return names
}

func TestAllThatTheNewestLevelStoresIsInAGoldenFile(t *testing.T) {
	t.Parallel()
	earlier, frozen := listStorable(command.Level-1), listFrozen(t)

	var missing []protoreflect.FullName
	for _, name := range slices.Sorted(maps.Keys(listStorable(command.Level))) {
		if !earlier[name] && !frozen[name] {
			missing = append(missing, name)
		}
	}
	assert.Empty(t, missing, "add a golden entry, or a script to level%dLogs, and run make golden", command.Level)
}

// TestANewFieldIsStorableOrHasAReason finds a field that the test above would pass over.
func TestANewFieldIsStorableOrHasAReason(t *testing.T) {
	t.Parallel()
	storable, outside := listStorable(command.Level), schemaNames{}
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		fields := m.Descriptor().Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			isOurs := slices.Contains([]protoreflect.FullName{"keyraft.state.v1", "keyraft.command.v1"}, f.ParentFile().Package())
			if isOurs && command.FieldLevel(f.Number()) == command.Level && !storable[f.FullName()] {
				outside[m.Descriptor().FullName()] = true
			}
		}
		return true
	})
	assert.ElementsMatch(t, slices.Collect(maps.Keys(neverStored)), slices.Collect(maps.Keys(outside)))
}
