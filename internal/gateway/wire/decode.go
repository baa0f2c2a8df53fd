package wire

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"io"
	"slices"
	"unicode/utf8"
)

// maxFields limits the fields of one object, known or not.
const maxFields = 64

// A decoder reads one JSON value into its destination. The library checks syntax, types and duplicate names.
// Decoders add what struct tags cannot say: required fields, no null, and limits that stop a list while it is read.
type decoder func(*jsontext.Decoder) error

// fields holds the decoder for each known field of an object. Names are case-sensitive.
type fields map[string]decoder

// decode reads a whole document of at most limit bytes. It replaces the library's errors, which quote the input.
func decode(data []byte, limit int, document decoder) error {
	if len(data) > limit {
		return invalidError("%d bytes, at most %d are allowed", len(data), limit)
	}
	if !utf8.Valid(data) {
		return invalidError("not UTF-8")
	}
	dec := jsontext.NewDecoder(bytes.NewBuffer(data))
	err := document(dec)
	if typeErr, ok := errors.AsType[*json.SemanticError](err); ok {
		return invalidError("expected a value of type %v", typeErr.GoType)
	}
	switch {
	case errors.Is(err, ErrInvalid):
		return err
	case errors.Is(err, jsontext.ErrDuplicateName):
		return invalidError("a field appears twice")
	case err != nil:
		return invalidError("incomplete or malformed JSON")
	}
	if _, err := dec.ReadToken(); !errors.Is(err, io.EOF) {
		return invalidError("something follows the document")
	}
	return nil
}

// object decodes the known fields of an object, and skips the others.
func object(known fields, required ...string) decoder {
	return func(dec *jsontext.Decoder) error {
		var names []string
		err := readItems(dec, '{', '}', maxFields, func() error {
			token, err := dec.ReadToken()
			if err != nil {
				return err
			}
			name := token.String()
			names = append(names, name)
			if field, ok := known[name]; ok {
				return field(dec)
			}
			return raw(new([]byte), MaxDeltaBytes)(dec)
		})
		if err != nil {
			return err
		}
		for _, name := range required {
			if !slices.Contains(names, name) {
				return invalidError("field %s is missing", name)
			}
		}
		return nil
	}
}

// list decodes an array of at most limit elements.
func list[T any](dst *[]T, limit int, decoderOf func(*T) decoder) decoder {
	return func(dec *jsontext.Decoder) error {
		var item, zero T
		decodeItem := decoderOf(&item)
		return readItems(dec, '[', ']', limit, func() error {
			item = zero
			err := decodeItem(dec)
			*dst = append(*dst, item)
			return err
		})
	}
}

// readItems calls readItem for each field of an object or each element of an array.
func readItems(dec *jsontext.Decoder, begin, end jsontext.Kind, limit int, readItem func() error) error {
	token, err := dec.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != begin {
		return invalidError("a JSON %q is missing", begin.String())
	}
	for n := 0; dec.PeekKind() != end; n++ {
		if n == limit {
			return invalidError("more than %d items", limit)
		}
		if err := readItem(); err != nil {
			return err
		}
	}
	_, err = dec.ReadToken()
	return err
}

// scalar decodes a value that must not be null.
func scalar[T bool | int64 | uint64 | string](dst *T) decoder {
	return func(dec *jsontext.Decoder) error {
		if dec.PeekKind() == 'n' {
			return invalidError("expected a value of type %T", *dst)
		}
		return json.UnmarshalDecode(dec, dst)
	}
}

// text decodes a string of at most limit bytes.
func text(dst *string, limit int) decoder {
	return func(dec *jsontext.Decoder) error {
		if err := scalar(dst)(dec); err != nil {
			return err
		}
		return checkText("a string", *dst, limit)
	}
}

// raw copies a value of at most limit bytes. Duplicate names and lone surrogates in it are left to its own parser,
// as in a protobuf delta, so that one odd key set cannot hold up the revocations around it.
func raw(dst *[]byte, limit int) decoder {
	return func(dec *jsontext.Decoder) error {
		err := json.UnmarshalDecode(dec, (*jsontext.Value)(dst), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		if len(*dst) > limit {
			return invalidError("a field of %d bytes, at most %d are allowed", len(*dst), limit)
		}
		return err
	}
}
