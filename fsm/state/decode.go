package state

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// RowError says that a stored row does not decode, or has a field that this build does not know. The disk's checksums were right.
type RowError struct {
	Table byte
	cause error

	isNoted bool // see Watch.note
}

func (e *RowError) Error() string {
	return fmt.Sprintf("a row of the table %q can't be read: %v", TableByNumber(e.Table).Name, e.cause)
}

// decode fills a record from its row. The error is a *RowError. An unknown field may restrict what the others allow, so it is one too.
func decode(table byte, raw []byte, into proto.Message) error {
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(raw, into); err != nil {
		return &RowError{Table: table, cause: err}
	}
	if proto.Size(into) == len(raw) { // nothing was discarded; this is much cheaper than UnknownField
		return nil
	}

	_ = proto.Unmarshal(raw, into) // it has just worked
	if number := UnknownField(into); number != 0 {
		return &RowError{Table: table, cause: errUnknownField(number)}
	}
	return nil
}

func errUnknownField(number protowire.Number) error {
	return fmt.Errorf("its field %d is unknown to this build", number)
}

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
