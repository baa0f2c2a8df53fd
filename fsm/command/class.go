package command

import (
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/keyraft/keyraft/fsm/state"
)

// Class is what the schema says about a kind of command. options.proto explains each part.
type Class struct {
	Effects    []state.Effect
	ByField    bool
	Urgency    Urgency
	Result     ResultStorage
	Routine    bool
	Revocation bool
	LeaderOnly bool
}

// Class returns the options of the commands of kind k, or the zero value if k is unknown. It reads a table, and is safe for
// concurrent use. The caller must not modify Effects.
func (k Kind) Class() Class {
	if all := classes(); int(k) < len(all) {
		return all[k]
	}
	return Class{}
}

// classes returns the Class of each kind, by its number.
var classes = sync.OnceValue(func() (all []Class) {
	for file := range filesOfCommands {
		for i := range file.Messages().Len() {
			options := file.Messages().Get(i).Options()
			kind := int(proto.GetExtension(options, E_Kind).(uint32))
			for len(all) <= kind {
				all = append(all, Class{})
			}
			all[kind] = readClass(options)
		}
	}
	return all
})

func filesOfCommands(yield func(protoreflect.FileDescriptor) bool) {
	protoregistry.GlobalFiles.RangeFilesByPackage(File_fsm_command_options_proto.Package(), yield)
}

func readClass(options proto.Message) Class {
	return Class{
		Effects:    proto.GetExtension(options, E_Effects).([]state.Effect),
		ByField:    proto.GetExtension(options, E_ByField).(bool),
		Urgency:    proto.GetExtension(options, E_Urgency).(Urgency),
		Result:     proto.GetExtension(options, E_Result).(ResultStorage),
		Routine:    proto.GetExtension(options, E_Routine).(bool),
		Revocation: proto.GetExtension(options, E_Revocation).(bool),
		LeaderOnly: proto.GetExtension(options, E_LeaderOnly).(bool),
	}
}

// ClassOf returns the Class of c, or that of the command within it if c is Audited.
func ClassOf(c Command) Class {
	if a, ok := c.(*Audited); ok {
		return Kind(a.GetOf()).Class()
	}
	return c.Kind().Class()
}

// RecordOf returns the record that c carries, such as a client or a user: its first message that is set and is no list. It returns
// nil if there is none. It uses reflection.
func RecordOf(c Command) proto.Message {
	m := c.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() != nil && !f.IsList() && m.Has(f) {
			return m.Get(f).Message().Interface()
		}
	}
	return nil
}

// TenantOf returns the tenant that c writes to, from the field tenant of the command or else, by reflection, of its record. It
// returns "" for a command that has none.
func TenantOf(c Command) string {
	if c, ok := c.(interface{ GetTenant() string }); ok {
		return c.GetTenant()
	}

	m := c.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.Message() == nil || f.IsList() || !m.Has(f) {
			continue
		}
		if record, ok := m.Get(f).Message().Interface().(tenantRecord); ok {
			return record.GetTenant()
		}
	}
	return ""
}
