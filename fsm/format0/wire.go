package format0

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// field is one field of an encoded message.
type field struct {
	number  protowire.Number
	kind    protowire.Type
	encoded []byte // without the tag
}

// message holds the fields of a message whose schema this build lacks.
type message []field

// parse splits an encoded message. It returns nil if that is malformed.
func parse(raw []byte) message {
	m := message{}
	for len(raw) > 0 {
		number, kind, size := protowire.ConsumeField(raw)
		if size < 0 {
			return nil
		}
		_, _, tagSize := protowire.ConsumeTag(raw)
		m = append(m, field{number, kind, raw[tagSize:size]})
		raw = raw[size:]
	}
	return m
}

// all returns the contents of the fields with this number that are texts or messages.
func (m message) all(number protowire.Number) (contents [][]byte) {
	for _, f := range m {
		if f.number == number && f.kind == protowire.BytesType {
			content, _ := protowire.ConsumeBytes(f.encoded)
			contents = append(contents, content)
		}
	}
	return contents
}

// bytes returns the content of a text or a message, or nil if m has none with this number.
func (m message) bytes(number protowire.Number) []byte {
	if found := m.all(number); len(found) > 0 {
		return found[len(found)-1]
	}
	return nil
}

func (m message) texts(number protowire.Number) (texts []string) {
	for _, content := range m.all(number) {
		texts = append(texts, string(content))
	}
	return texts
}

// integer returns the value of a number, or 0 if m has none with this field number.
func (m message) integer(number protowire.Number) int64 {
	i := slices.IndexFunc(m, func(f field) bool { return f.number == number && f.kind == protowire.VarintType })
	if i < 0 {
		return 0
	}
	n, _ := protowire.ConsumeVarint(m[i].encoded)
	return int64(n)
}

func (m message) flag(number protowire.Number) bool { return m.integer(number) != 0 }

// numbers leads from the number of a field in format 0, which is the index, to its number in format 1.
type numbers []protowire.Number

// byHand stands for the number of a field that has no like in format 1.
const byHand = -1

// decodeAs fills a record of format 1 from a message of format 0, and returns the fields of the latter. It aborts unless to
// accounts for each of them.
func decodeAs(into proto.Message, raw []byte, to numbers) message {
	old := parse(raw)
	if old == nil {
		state.Abort(fmt.Errorf("a record of the type %s is malformed", into.ProtoReflect().Descriptor().Name()))
	}

	var renumbered []byte
	for _, f := range old {
		if int(f.number) >= len(to) || to[f.number] == 0 {
			state.Abort(errOlder)
		}
		if to[f.number] != byHand {
			renumbered = append(protowire.AppendTag(renumbered, to[f.number], f.kind), f.encoded...)
		}
	}

	if proto.Unmarshal(renumbered, into) != nil || state.UnknownField(into) != 0 {
		state.Abort(errOlder)
	}
	return old
}

// errOlder is the error for a backup that fits neither format.
var errOlder = fmt.Errorf("it was made by %w", command.ErrUnreleased)

// must returns the result of a read, or aborts the conversion.
func must[T any](result T, err error) T {
	abortOn(err)
	return result
}

func abortOn(err error) {
	if err != nil {
		state.Abort(err)
	}
}
