package wire

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers of delta.proto.
const (
	eventSeq, eventTenant, eventIssuer, eventKind, eventTarget = 1, 2, 3, 4, 5
	eventIssuedBefore, eventExpiresAt, eventData               = 6, 7, 8
	deltaEpoch, deltaHead, deltaTruncated, deltaItems          = 1, 2, 3, 4
	deltaCluster, deltaCount, deltaHash                        = 5, 6, 7
)

// AppendProto appends this batch of events to dst as protobuf (see delta.proto). d must be valid according to
// Delta.Check, or gateways reject it.
func (d *Delta) AppendProto(dst []byte) []byte {
	dst = appendUint(dst, deltaEpoch, d.Epoch)
	dst = appendUint(dst, deltaHead, d.Head)
	if d.Truncated {
		dst = appendUint(dst, deltaTruncated, 1)
	}
	if d.Cluster != "" {
		dst = appendText(dst, deltaCluster, d.Cluster)
	}
	if d.Hash != "" {
		dst = appendText(dst, deltaHash, d.Hash)
	}
	dst = appendUint(dst, deltaCount, uint64(len(d.Items)))
	for i := range d.Items {
		dst = protowire.AppendTag(dst, deltaItems, protowire.BytesType)
		dst = protowire.AppendVarint(dst, uint64(d.Items[i].protoSize()))
		dst = d.Items[i].appendProto(dst)
	}
	return dst
}

func (e *Event) appendProto(dst []byte) []byte {
	dst = appendUint(dst, eventSeq, e.Seq)
	for _, t := range e.textFields() {
		if t.value != "" {
			dst = appendText(dst, t.field, t.value)
		}
	}
	if e.IssuedBefore != 0 {
		dst = appendUint(dst, eventIssuedBefore, uint64(e.IssuedBefore))
	}
	if e.ExpiresAt != 0 {
		dst = appendUint(dst, eventExpiresAt, uint64(e.ExpiresAt))
	}
	if len(e.Data) > 0 {
		dst = protowire.AppendTag(dst, eventData, protowire.BytesType)
		dst = protowire.AppendBytes(dst, e.Data)
	}
	return dst
}

func (e *Event) protoSize() int {
	n := 1 + protowire.SizeVarint(e.Seq)
	for _, t := range e.textFields() {
		if t.value != "" {
			n += 1 + protowire.SizeBytes(len(t.value))
		}
	}
	if e.IssuedBefore != 0 {
		n += 1 + protowire.SizeVarint(uint64(e.IssuedBefore))
	}
	if e.ExpiresAt != 0 {
		n += 1 + protowire.SizeVarint(uint64(e.ExpiresAt))
	}
	if len(e.Data) > 0 {
		n += 1 + protowire.SizeBytes(len(e.Data))
	}
	return n
}

type textField struct {
	field protowire.Number
	value string
}

func (e *Event) textFields() [4]textField {
	return [4]textField{{eventTenant, e.Tenant}, {eventIssuer, e.Issuer}, {eventKind, e.Kind}, {eventTarget, e.Target}}
}

func appendUint(dst []byte, field protowire.Number, v uint64) []byte {
	dst = protowire.AppendTag(dst, field, protowire.VarintType)
	return protowire.AppendVarint(dst, v)
}

func appendText(dst []byte, field protowire.Number, v string) []byte {
	dst = protowire.AppendTag(dst, field, protowire.BytesType)
	return protowire.AppendString(dst, v)
}

// ParseProto parses and validates a protobuf poll response (see delta.proto), which holds a batch of events.
func ParseProto(data []byte) (*Delta, error) {
	if len(data) > MaxDeltaBytes {
		return nil, invalidError("%d bytes, at most %d are allowed", len(data), MaxDeltaBytes)
	}

	d := &Delta{}
	count := uint64(0)
	seen := uint32(0)
	for len(data) > 0 {
		f, rest, err := nextField(data, &seen, deltaItems)
		if err != nil {
			return nil, err
		}
		data = rest

		switch f.number {
		case deltaEpoch:
			d.Epoch, err = f.asUint()
		case deltaHead:
			d.Head, err = f.asUint()
		case deltaTruncated:
			v, err := f.asUint()
			if err != nil {
				return nil, err
			}
			if v > 1 {
				return nil, invalidError("truncated is neither true nor false")
			}
			d.Truncated = v == 1
		case deltaCluster:
			d.Cluster, err = f.asString()
		case deltaHash:
			d.Hash, err = f.asString()
		case deltaCount:
			count, err = f.asUint()
		case deltaItems:
			if len(d.Items) == MaxItems {
				return nil, invalidError("more than %d items", MaxItems)
			}
			e, err := parseEvent(f)
			if err != nil {
				return nil, err
			}
			d.Items = append(d.Items, e)
		}
		if err != nil {
			return nil, err
		}
	}

	if need := uint32(1<<deltaEpoch | 1<<deltaHead | 1<<deltaCount); seen&need != need {
		return nil, invalidError("epoch, head or count is missing")
	}
	if count != uint64(len(d.Items)) {
		return nil, invalidError("%d items, %d were announced", len(d.Items), count)
	}
	if err := d.Check(); err != nil {
		return nil, err
	}
	return d, nil
}

func parseEvent(f field) (e Event, err error) {
	if f.kind != protowire.BytesType {
		return e, invalidError("an item has the wrong wire type")
	}
	return decodeEvent(f.bytes)
}

// decodeEvent decodes one protobuf Event message, without checking its size limits.
func decodeEvent(data []byte) (e Event, err error) {
	var seen uint32
	for len(data) > 0 {
		f, rest, err := nextField(data, &seen, 0)
		if err != nil {
			return e, err
		}
		data = rest

		switch f.number {
		case eventSeq:
			e.Seq, err = f.asUint()
		case eventTenant:
			e.Tenant, err = f.asString()
		case eventIssuer:
			e.Issuer, err = f.asString()
		case eventKind:
			e.Kind, err = f.asString()
		case eventTarget:
			e.Target, err = f.asString()
		case eventIssuedBefore:
			e.IssuedBefore, err = f.asTime()
		case eventExpiresAt:
			e.ExpiresAt, err = f.asTime()
		case eventData:
			var s string
			if s, err = f.asString(); err == nil && s != "" {
				e.Data = []byte(s)
			}
		}
		if err != nil {
			return e, err
		}
	}
	return e, nil
}

// field is one decoded protobuf field: a varint, or bytes that share memory with the input.
type field struct {
	number protowire.Number
	kind   protowire.Type
	varint uint64
	bytes  []byte
}

// nextField parses one protobuf field. It records field numbers below 32 in the bit set *seen and rejects
// duplicates among them. Only the field number given in "repeated" may occur more than once.
func nextField(data []byte, seen *uint32, repeated protowire.Number) (f field, rest []byte, err error) {
	number, kind, n := protowire.ConsumeTag(data)
	if n < 0 {
		return f, nil, invalidError("a broken protobuf tag")
	}
	data = data[n:]

	f.number = number
	f.kind = kind
	switch kind {
	case protowire.VarintType:
		f.varint, n = protowire.ConsumeVarint(data)
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(data)
	case protowire.Fixed32Type, protowire.Fixed64Type:
		n = protowire.ConsumeFieldValue(number, kind, data)
	default:
		return f, nil, invalidError("a protobuf group, which no field uses")
	}
	if n < 0 {
		return f, nil, invalidError("a protobuf field that is cut short")
	}

	if number < 32 && number != repeated {
		if *seen&(1<<number) != 0 {
			return f, nil, invalidError("field %d comes twice", number)
		}
		*seen |= 1 << number
	}
	return f, data[n:], nil
}

func (f field) asUint() (uint64, error) {
	if f.kind != protowire.VarintType {
		return 0, invalidError("field %d has the wrong wire type", f.number)
	}
	return f.varint, nil
}

func (f field) asTime() (int64, error) {
	v, err := f.asUint()
	if err != nil {
		return int64(v), err
	}
	if int64(v) < 0 {
		return int64(v), invalidError("field %d is negative", f.number)
	}
	return int64(v), nil
}

func (f field) asString() (string, error) {
	if f.kind != protowire.BytesType {
		return "", invalidError("field %d has the wrong wire type", f.number)
	}
	if len(f.bytes) > MaxData {
		return "", invalidError("field %d is longer than %d bytes", f.number, MaxData)
	}
	return string(f.bytes), nil
}
