package state

import (
	"errors"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// wireFields describes a protobuf message's fields by number, for validating rows without decoding them.
// Decoding a million rows would dominate the startup time.
type wireFields []wireField

// wireField describes the expected encoding of a protobuf field. The zero value accepts any content.
type wireField struct {
	text bool       // must be UTF-8
	sub  wireFields // fields of a nested message
}

// clientFields returns the expected protobuf encoding of each Client field. It is computed on first use,
// because protobuf descriptors are not yet available when package variables are initialized.
var clientFields = sync.OnceValue(func() wireFields { return fieldsOf((&Client{}).ProtoReflect().Descriptor()) })

// fieldsOf builds wireFields from a message descriptor. It supports single and repeated strings, bytes,
// integers, booleans and messages.
func fieldsOf(d protoreflect.MessageDescriptor) wireFields {
	var out wireFields
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		for len(out) <= int(f.Number()) {
			out = append(out, wireField{})
		}
		w := wireField{}
		switch f.Kind() {
		case protoreflect.StringKind:
			w.text = true
		case protoreflect.MessageKind:
			w.sub = fieldsOf(f.Message())
		}
		out[f.Number()] = w
	}
	return out
}

var errWire = errors.New("the record is malformed")

// checkMessage returns an error if raw is not a valid protobuf message with these fields.
func checkMessage(raw []byte, fields wireFields) error {
	for len(raw) > 0 {
		size, err := checkField(raw, fields)
		if err != nil {
			return err
		}
		raw = raw[size:]
	}
	return nil
}

// checkField checks the first field of raw, which must not be empty, and returns its size in bytes.
func checkField(raw []byte, fields wireFields) (int, error) {
	number, wire, tag := protowire.Number(raw[0]>>3), protowire.Type(raw[0]&7), 1
	if raw[0] >= 0x80 || number == 0 { // most tags have one byte, and need no call
		number, wire, tag = protowire.ConsumeTag(raw)
	}
	if tag < 0 || number > protowire.MaxValidNumber {
		return 0, errWire
	}
	raw = raw[tag:]
	if wire != protowire.BytesType {
		n := protowire.ConsumeFieldValue(number, wire, raw)
		return tag + n, protowire.ParseError(n)
	}
	var value []byte
	var n int
	if len(raw) > 0 && raw[0] < 0x80 && int(raw[0]) < len(raw) { // most lengths have one byte, too
		n = 1 + int(raw[0])
		value = raw[1:n]
	} else if value, n = protowire.ConsumeBytes(raw); n < 0 {
		return 0, protowire.ParseError(n)
	}
	if int(number) >= len(fields) {
		return tag + n, nil
	}
	switch f := &fields[number]; {
	case f.text && !utf8.Valid(value):
		return 0, errWire
	case f.sub != nil:
		return tag + n, checkMessage(value, f.sub)
	}
	return tag + n, nil
}
