package state

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// UnknownField returns the number of a field, in m or below it, that this build does not know or knows with another type. It returns 0
// if there is none.
func UnknownField(m proto.Message) (number protowire.Number) {
	if unknown := m.ProtoReflect().GetUnknown(); len(unknown) > 0 {
		number, _, _ = protowire.ConsumeTag(unknown)
		return number
	}

	m.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := 0; i < value.List().Len() && number == 0; i++ {
				number = UnknownField(value.List().Get(i).Message().Interface())
			}
		default:
			number = UnknownField(value.Message().Interface())
		}
		return number == 0
	})
	return number
}
