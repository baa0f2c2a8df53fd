package fsm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
)

// RestoreField is one difference between two versions of a record. A list has Added and Removed, any other field From and To,
// and a secret no value at all.
type RestoreField struct {
	Name           string
	From, To       string
	Added, Removed []string
	Secret         bool
	GivesAccess    bool // it may
}

// keepBookkeeping gives a record of the backup what the state machine has noted in its newest version.
func keepBookkeeping(record, newest protoreflect.Message) {
	fields := record.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch state.ClassOf(f).Bookkeeping {
		case state.Bookkeeping_PRESENT:
			copyField(record, newest, f)
		case state.Bookkeeping_HIGH_WATER:
			if numberOf(newest.Get(f)) > numberOf(record.Get(f)) {
				copyField(record, newest, f)
			}
		}
	}
}

func numberOf(v protoreflect.Value) int64 {
	if n, ok := v.Interface().(uint64); ok {
		return int64(n)
	}
	return v.Int()
}

func copyField(to, from protoreflect.Message, f protoreflect.FieldDescriptor) {
	to.Clear(f)
	if from.Has(f) {
		to.Set(f, from.Get(f))
	}
}

// diffRecords returns the differences between two versions of a record, without bookkeeping.
func diffRecords(from, to proto.Message) []RestoreField {
	return diffMessages("", from.ProtoReflect(), to.ProtoReflect())
}

func diffMessages(prefix string, from, to protoreflect.Message) (all []RestoreField) {
	fields := from.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if state.ClassOf(f).Bookkeeping != state.Bookkeeping_NO_BOOKKEEPING {
			continue
		}
		if from.Has(f) == to.Has(f) && from.Get(f).Equal(to.Get(f)) {
			continue
		}

		change := RestoreField{Name: prefix + string(f.Name())}
		switch {
		case isSecret(f):
			change.Secret = true
		case f.IsList():
			a, b := formatItems(f, from), formatItems(f, to)
			change.Added = without(b, a)
			change.Removed = without(a, b)
			if len(change.Added)+len(change.Removed) == 0 {
				change.Secret = slices.Equal(a, b) // or else they differ in their order
				if !change.Secret {
					change.From = strings.Join(a, ", ")
					change.To = strings.Join(b, ", ")
				}
			}
		case f.Message() != nil:
			all = append(all, diffMessages(change.Name+".", from.Get(f).Message(), to.Get(f).Message())...)
			continue
		default:
			change.From = formatField(f, from)
			change.To = formatField(f, to)
		}
		change.GivesAccess = mayGiveAccess(f, from.Get(f), to.Get(f), change)
		all = append(all, change)
	}
	return all
}

func mayGiveAccess(f protoreflect.FieldDescriptor, from, to protoreflect.Value, change RestoreField) bool {
	switch state.ClassOf(f).Access {
	case state.Access_DESCRIPTIVE:
		return false
	case state.Access_RESTRICTION:
		return !to.Bool()
	case state.Access_PERMISSION:
		return to.Bool()
	case state.Access_RIGHTS:
		return len(change.Added) > 0
	case state.Access_LIMITS:
		return len(change.Added) > 0 || to.List().Len() == 0
	case state.Access_LIFETIME:
		return to.Int() == 0 || to.Int() > from.Int()
	}
	return true
}

func isSecret(f protoreflect.FieldDescriptor) bool {
	secrecy := state.ClassOf(f).Secrecy
	return secrecy == state.Secrecy_SECRET || secrecy == state.Secrecy_CONCEALED
}

func formatField(f protoreflect.FieldDescriptor, m protoreflect.Message) string {
	switch {
	case f.IsList():
		return strings.Join(formatItems(f, m), ",")
	case f.HasPresence() && !m.Has(f):
		return ""
	case state.ClassOf(f).Access == state.Access_LIFETIME && !m.Has(f):
		return "default"
	}
	return formatItem(f, m.Get(f))
}

func formatItems(f protoreflect.FieldDescriptor, m protoreflect.Message) (items []string) {
	list := m.Get(f).List()
	for i := range list.Len() {
		items = append(items, formatItem(f, list.Get(i)))
	}
	return items
}

// formatItem leaves out the secrets within a message, and shows a key or a certificate by the start of its SHA-256.
func formatItem(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		var parts []string
		fields := value.Descriptor().Fields()
		for i := range fields.Len() {
			if inner := fields.Get(i); value.Has(inner) && !isSecret(inner) {
				parts = append(parts, string(inner.Name())+"="+formatField(inner, value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case []byte:
		if len(value) == 0 || state.ClassOf(f).Secrecy == state.Secrecy_PUBLIC_TEXT {
			return string(value)
		}
		return fmt.Sprintf("sha256:%.4x", sha256.Sum256(value))
	}
	return v.String()
}

// setField sets a field of a record, if the record has such a field.
func setField(record proto.Message, name protoreflect.Name, value any) {
	if f := record.ProtoReflect().Descriptor().Fields().ByName(name); f != nil {
		record.ProtoReflect().Set(f, protoreflect.ValueOf(value))
	}
}

// firstText returns the first of the named string fields that the record has set, or "".
func firstText(record proto.Message, names ...protoreflect.Name) string {
	m := record.ProtoReflect()
	for _, name := range names {
		if f := m.Descriptor().Fields().ByName(name); f != nil && f.Kind() == protoreflect.StringKind && m.Has(f) {
			return m.Get(f).String()
		}
	}
	return ""
}
