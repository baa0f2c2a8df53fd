package wire

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"unicode/utf8"
)

// AppendJSON appends this batch of events to dst as a JSON object with the fields "epoch", "head",
// "truncated" and "items". d must be valid according to Delta.Check.
func (d *Delta) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"epoch":`...)
	dst = strconv.AppendUint(dst, d.Epoch, 10)
	dst = append(dst, `,"head":`...)
	dst = strconv.AppendUint(dst, d.Head, 10)
	dst = append(dst, `,"truncated":`...)
	dst = strconv.AppendBool(dst, d.Truncated)
	if d.Cluster != "" {
		dst = appendField(dst, "cluster", d.Cluster)
	}
	if d.Hash != "" {
		dst = appendField(dst, "hash", d.Hash)
	}
	dst = append(dst, `,"items":[`...)
	for i := range d.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = d.Items[i].appendJSON(dst)
	}
	return append(dst, `]}`...)
}

func (e *Event) appendJSON(dst []byte) []byte {
	dst = append(dst, `{"seq":`...)
	dst = strconv.AppendUint(dst, e.Seq, 10)
	dst = appendField(dst, "tenant", e.Tenant)
	dst = appendField(dst, "issuer", e.Issuer)
	dst = appendField(dst, "kind", e.Kind)
	dst = appendField(dst, "target", e.Target)
	dst = append(dst, `,"issued_before":`...)
	dst = strconv.AppendInt(dst, e.IssuedBefore, 10)
	dst = append(dst, `,"expires_at":`...)
	dst = strconv.AppendInt(dst, e.ExpiresAt, 10)
	if e.DecidedAfter != 0 {
		dst = append(dst, `,"decided_after":`...)
		dst = strconv.AppendUint(dst, e.DecidedAfter, 10)
	}
	if e.IssuedAfter != 0 {
		dst = append(dst, `,"issued_after":`...)
		dst = strconv.AppendInt(dst, e.IssuedAfter, 10)
	}
	if len(e.Data) > 0 {
		dst = append(dst, `,"data":`...)
		dst = append(dst, e.Data...)
	}
	return append(dst, '}')
}

func appendField(dst []byte, name, value string) []byte {
	dst = append(dst, ',', '"')
	dst = append(dst, name...)
	dst = append(dst, '"', ':')
	return appendString(dst, value)
}

// appendString appends s as a JSON string, with a fast path for plain ASCII.
func appendString(dst []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < 0x20 || c > 0x7e || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			quoted, err := json.Marshal(s)
			if err != nil { // a string always marshals
				panic("wire: " + err.Error())
			}
			return append(dst, quoted...)
		}
	}
	dst = append(dst, '"')
	dst = append(dst, s...)
	return append(dst, '"')
}

// ParseJSON parses and validates a JSON poll response, which holds a batch of events.
func ParseJSON(data []byte) (*Delta, error) {
	r, err := newReader(data, MaxDeltaBytes)
	if err != nil {
		return nil, err
	}
	d := &Delta{}
	err = r.readObject([]string{"epoch", "head", "items"}, func(name string) error {
		switch name {
		case "epoch":
			return r.readUint(&d.Epoch)
		case "head":
			return r.readUint(&d.Head)
		case "truncated":
			return r.readBool(&d.Truncated)
		case "cluster":
			return r.readString(&d.Cluster, MaxName)
		case "hash":
			return r.readString(&d.Hash, MaxName)
		case "items":
			return r.readArray(MaxItems, func() error {
				e, err := r.readEvent()
				d.Items = append(d.Items, e)
				return err
			})
		}
		return r.skipValue()
	})
	if err == nil {
		err = r.expectEOF()
	}
	if err == nil {
		err = d.Check()
	}
	if err != nil {
		return nil, err
	}
	return d, nil
}

func (r *reader) readEvent() (e Event, err error) {
	err = r.readObject([]string{"seq", "kind", "target"}, func(name string) error {
		switch name {
		case "seq":
			return r.readUint(&e.Seq)
		case "tenant":
			return r.readString(&e.Tenant, MaxName)
		case "issuer":
			return r.readString(&e.Issuer, MaxText)
		case "kind":
			return r.readString(&e.Kind, MaxName)
		case "target":
			return r.readString(&e.Target, MaxText)
		case "issued_before":
			return r.readInt(&e.IssuedBefore)
		case "expires_at":
			return r.readInt(&e.ExpiresAt)
		case "decided_after":
			return r.readUint(&e.DecidedAfter)
		case "issued_after":
			return r.readInt(&e.IssuedAfter)
		case "data":
			return r.readRaw(&e.Data, MaxData)
		}
		return r.skipValue()
	})
	return e, err
}

// reader is a strict JSON reader. Field names are case-sensitive. It rejects duplicate fields, negative or
// fractional numbers, and trailing data.
type reader struct{ dec *json.Decoder }

func newReader(data []byte, limit int) (*reader, error) {
	if len(data) > limit {
		return nil, invalidError("%d bytes, at most %d are allowed", len(data), limit)
	}
	if !utf8.Valid(data) {
		return nil, invalidError("not UTF-8")
	}
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.UseNumber()
	return &reader{dec}, nil
}

func (r *reader) token() (json.Token, error) {
	t, err := r.dec.Token()
	if err != nil {
		return nil, invalidError("incomplete or malformed JSON")
	}
	return t, nil
}

func (r *reader) expectDelim(want json.Delim) error {
	t, err := r.token()
	if err != nil {
		return err
	}
	if t != want {
		return invalidError("a JSON %q is missing", want.String())
	}
	return nil
}

func (r *reader) readObject(required []string, member func(name string) error) error {
	if err := r.expectDelim('{'); err != nil {
		return err
	}
	seen := make(map[string]struct{}, 8)
	for r.dec.More() {
		t, err := r.token()
		if err != nil {
			return err
		}
		name, _ := t.(string) // object keys are always strings
		if _, twice := seen[name]; twice {
			return invalidError("a field appears twice")
		}
		if len(seen) >= 64 {
			return invalidError("more than 64 fields in one object")
		}
		seen[name] = struct{}{}
		if err := member(name); err != nil {
			return err
		}
	}
	if err := r.expectDelim('}'); err != nil {
		return err
	}
	for _, name := range required {
		if _, ok := seen[name]; !ok {
			return invalidError("field %s is missing", name)
		}
	}
	return nil
}

func (r *reader) readArray(limit int, item func() error) error {
	if err := r.expectDelim('['); err != nil {
		return err
	}
	for n := 0; r.dec.More(); n++ {
		if n == limit {
			return invalidError("more than %d items", limit)
		}
		if err := item(); err != nil {
			return err
		}
	}
	return r.expectDelim(']')
}

func (r *reader) readUint(into *uint64) error {
	t, err := r.token()
	if err != nil {
		return err
	}
	n, ok := t.(json.Number)
	if !ok {
		return invalidError("expected a number")
	}
	if *into, err = strconv.ParseUint(n.String(), 10, 64); err != nil {
		return invalidError("a number is negative, a fraction or too large")
	}
	return nil
}

func (r *reader) readInt(into *int64) error {
	var v uint64
	if err := r.readUint(&v); err != nil {
		return err
	}
	if int64(v) < 0 {
		return invalidError("a number is too large")
	}
	*into = int64(v)
	return nil
}

func (r *reader) readBool(into *bool) error {
	t, err := r.token()
	if err != nil {
		return err
	}
	v, ok := t.(bool)
	if !ok {
		return invalidError("expected true or false")
	}
	*into = v
	return nil
}

func (r *reader) readString(into *string, limit int) error {
	t, err := r.token()
	if err != nil {
		return err
	}
	v, ok := t.(string)
	if !ok {
		return invalidError("expected a string")
	}
	if len(v) > limit {
		return invalidError("a string of %d bytes, at most %d are allowed", len(v), limit)
	}
	*into = v
	return nil
}

func (r *reader) readRaw(into *[]byte, limit int) error {
	var m json.RawMessage
	if err := r.dec.Decode(&m); err != nil {
		return invalidError("incomplete or malformed JSON")
	}
	if len(m) > limit {
		return invalidError("a field of %d bytes, at most %d are allowed", len(m), limit)
	}
	*into = m
	return nil
}

func (r *reader) skipValue() error {
	var m []byte
	return r.readRaw(&m, MaxDeltaBytes)
}

func (r *reader) expectEOF() error {
	if _, err := r.dec.Token(); err != io.EOF {
		return invalidError("something follows the document")
	}
	return nil
}
