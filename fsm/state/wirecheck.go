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

// shortText returns the size of the first field of raw if its tag and its length have one byte each, as in
// most fields. Otherwise it returns 0.
func shortText(raw []byte) int {
	shortTag := len(raw) >= 2 && raw[0]&0x87 == byte(protowire.BytesType) && raw[0] >= 1<<3
	if !shortTag || raw[1] >= 0x80 || int(raw[1])+2 > len(raw) {
		return 0
	}
	return int(raw[1]) + 2
}

// checkField checks the first field of raw, and returns its size in bytes.
func checkField(raw []byte, fields wireFields) (int, error) {
	if size := shortText(raw); size > 0 {
		return size, fields.checkContent(protowire.Number(raw[0]>>3), raw[2:size])
	}
	if size := shortNumber(raw); size > 0 {
		return size, nil
	}
	number, wire, size := protowire.ConsumeField(raw)
	if size < 0 || number > protowire.MaxValidNumber {
		return 0, errWire
	}
	if wire != protowire.BytesType {
		return size, nil
	}
	_, _, tag := protowire.ConsumeTag(raw)
	content, _ := protowire.ConsumeBytes(raw[tag:])
	return size, fields.checkContent(number, content)
}

// shortNumber returns the size of the first field of raw if that is a varint field of at most ten bytes with a
// field number below 2048. Otherwise it returns 0. raw must not be empty.
func shortNumber(raw []byte) int {
	tag := 1
	if raw[0] >= 0x80 {
		tag = 2
	}
	shortTag := len(raw) > tag && raw[tag-1] != 0 && raw[tag-1] < 0x80
	if raw[0]&7 != byte(protowire.VarintType) || !shortTag {
		return 0
	}

	for i, b := range raw[tag:min(len(raw), 10)] {
		if b < 0x80 {
			return tag + i + 1
		}
	}
	return 0
}

// checkContent checks the content of a field that has a length.
func (fields wireFields) checkContent(number protowire.Number, content []byte) error {
	switch {
	case int(number) >= len(fields):
		return nil
	case fields[number].sub != nil:
		return checkMessage(content, fields[number].sub)
	case fields[number].text && !utf8.Valid(content):
		return errWire
	}
	return nil
}
