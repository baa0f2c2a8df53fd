package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The version, sizes and limits of the Raft log entry format. Sizes are in bytes. Changing the format
// requires a new entry version.
const (
	entryVersion = 1
	headerSize   = 1 + 1 + 2 + 8 + 8 + 8
	envelopeSize = 2 + 1 + 1 + 16 + 8 + 4

	// MaxCommand is the maximum size of a command payload in bytes. It fits a client with its JWKS.
	MaxCommand = 128 << 10
	// MaxAPI is the maximum size in bytes of a PutAPI. Its record fits a row of a snapshot.
	MaxAPI = 960 << 10
	// MaxEntry is the size in bytes up to which commands share a Raft entry, as recommended by raft.
	MaxEntry = 512 << 10
	// MaxCommands is the maximum number of commands in one entry.
	MaxCommands = 1024
)

// flagRemember tells Apply to store the result under the idempotency key, so that a retry gets the same
// result.
const flagRemember = 1

// flagBrief modifies flagRemember: Apply stores the result only for BriefResultTTL, and also stores a
// rejection.
const flagBrief = 4

// Key is the idempotency key of a proposal. It is generated once and reused for every retry.
type Key [16]byte

// Header is the metadata that the leader adds to each Raft log entry. It holds the leader's time, and the
// epoch, which counts how often the cluster has been restored from a backup.
type Header struct {
	Stamp   int64  // the leader's clock, milliseconds since 1970 UTC
	Elapsed uint64 // milliseconds since the previous entry, on the leader's monotonic clock
	Epoch   uint64 // the leader's epoch when it proposed the entry
}

// Envelope is one encoded command in a Raft log entry, with its kind, version and idempotency data.
type Envelope struct {
	Kind     Kind
	Version  uint8
	Remember bool
	Brief    bool // see flagBrief
	Key      Key
	Body     [8]byte // hash of the request; zero if the caller supplied no key
	Payload  []byte
}

// Encode serializes c for the Raft log. key is the idempotency key, and body is a hash of the request. If
// remember is true, the state machine stores the command's result under key, to answer retries.
func Encode(c Command, key Key, body [8]byte, remember bool) ([]byte, error) {
	opaque, _ := c.(*IssueOpaque)
	capacity := opaqueSizeHint
	if opaque == nil {
		capacity = proto.Size(c)
	}

	out := make([]byte, envelopeSize, envelopeSize+capacity)
	binary.BigEndian.PutUint16(out[0:], uint16(c.Kind()))
	out[2] = Version
	if remember {
		out[3] = flagRemember
	}
	copy(out[4:], key[:])
	copy(out[20:], body[:])

	written := false
	if opaque != nil {
		out, written = appendIssueOpaque(out, opaque)
	}
	if !written {
		var err error
		if out, err = (proto.MarshalOptions{Deterministic: true}).MarshalAppend(out, c); err != nil {
			return nil, fmt.Errorf("encode command kind %d: %w", c.Kind(), err)
		}
	}

	size := len(out) - envelopeSize
	kind := c.Kind()
	if audited, ok := c.(*Audited); ok {
		kind = Kind(audited.GetOf())
	}
	if size > maxPayload(kind) {
		return nil, fmt.Errorf("command kind %d has %d bytes; at most %d are allowed: send less in one request", c.Kind(), size, maxPayload(kind))
	}
	binary.BigEndian.PutUint32(out[28:], uint32(size))
	return out, nil
}

// maxPayload returns the size limit of a command in bytes, with its audit row.
func maxPayload(k Kind) int {
	switch k {
	case KindPutAPI, KindPutUser, KindPutScimGroup, KindRecordCounts, KindAudited:
		return MaxAPI + MaxCommand
	}
	return MaxCommand
}

// AppendHeader appends the header of a Raft log entry to dst. The caller must then append count commands.
func AppendHeader(dst []byte, h Header, count int) []byte {
	dst = append(dst, entryVersion, 0)
	dst = binary.BigEndian.AppendUint16(dst, uint16(count))
	dst = binary.BigEndian.AppendUint64(dst, uint64(h.Stamp))
	dst = binary.BigEndian.AppendUint64(dst, h.Elapsed)
	return binary.BigEndian.AppendUint64(dst, h.Epoch)
}

// ErrEntry means that a log entry is malformed.
var ErrEntry = errors.New("damaged log entry")

// ParseEntry splits a log entry into its header and envelopes. Payloads point into data. It rejects an
// unknown version, a wrong count and trailing bytes.
func ParseEntry(data []byte) (Header, []Envelope, error) {
	if len(data) < headerSize {
		return Header{}, nil, fmt.Errorf("%w: %d bytes are too few for a header", ErrEntry, len(data))
	}
	if data[0] != entryVersion || data[1] != 0 {
		return Header{}, nil, fmt.Errorf("%w: form %d.%d is unknown to this binary (feature level %d): %w", ErrEntry, data[0], data[1], Level, ErrNewer)
	}

	count := int(binary.BigEndian.Uint16(data[2:]))
	h := Header{
		Stamp:   int64(binary.BigEndian.Uint64(data[4:])),
		Elapsed: binary.BigEndian.Uint64(data[12:]),
		Epoch:   binary.BigEndian.Uint64(data[20:]),
	}
	if count == 0 || count > MaxCommands {
		return Header{}, nil, fmt.Errorf("%w: %d commands", ErrEntry, count)
	}

	rest := data[headerSize:]
	out := make([]Envelope, 0, count)
	for range count {
		e, after, err := CutEnvelope(rest)
		if err != nil {
			return Header{}, nil, err
		}
		out = append(out, e)
		rest = after
	}
	if len(rest) != 0 {
		return Header{}, nil, fmt.Errorf("%w: %d bytes after the last command", ErrEntry, len(rest))
	}
	return h, out, nil
}

// CutEnvelope splits the first encoded command, with its metadata, from data and also returns the rest.
func CutEnvelope(data []byte) (Envelope, []byte, error) {
	if len(data) < envelopeSize {
		return Envelope{}, nil, fmt.Errorf("%w: %d bytes are too few for an envelope", ErrEntry, len(data))
	}
	size := binary.BigEndian.Uint32(data[28:])
	if size > uint32(maxPayload(Kind(binary.BigEndian.Uint16(data)))) || int(size) > len(data)-envelopeSize {
		return Envelope{}, nil, fmt.Errorf("%w: a command claims %d bytes of %d", ErrEntry, size, len(data)-envelopeSize)
	}
	if data[3]&^flagRemember != 0 && data[3] != flagRemember|flagBrief {
		return Envelope{}, nil, fmt.Errorf("%w: flags %#x are unknown to this binary (feature level %d): %w", ErrEntry, data[3], Level, ErrNewer)
	}
	e := Envelope{
		Kind:     Kind(binary.BigEndian.Uint16(data)),
		Version:  data[2],
		Remember: data[3]&flagRemember != 0,
		Brief:    data[3]&flagBrief != 0,
		Key:      Key(data[4:20]),
		Body:     [8]byte(data[20:28]),
		Payload:  data[envelopeSize : envelopeSize+int(size)],
	}
	return e, data[envelopeSize+int(size):], nil
}

// Decode decodes the payload into a command. It rejects unknown kinds, versions and fields.
func (e Envelope) Decode() (Command, error) {
	if e.Kind == KindIssueOpaque && e.Version == Version {
		if c := parseIssueOpaque(e.Payload); c != nil {
			return c, nil
		}
	}
	c, err := New(e.Kind, e.Version)
	if err != nil {
		return nil, err
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: false}).Unmarshal(e.Payload, c); err != nil {
		return nil, fmt.Errorf("%w: payload of kind %d: %v", ErrEntry, e.Kind, err)
	}
	if hasUnknown(c.ProtoReflect()) {
		return nil, fmt.Errorf("command kind %d has a field that is unknown to this binary (feature level %d): %w", e.Kind, Level, ErrNewer)
	}
	return c, nil
}

// hasUnknown reports whether m or any nested message has unknown protobuf fields.
func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) != 0 {
		return true
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.Message() == nil || !m.Has(f):
		case f.IsList():
			for list, j := m.Get(f).List(), 0; j < list.Len(); j++ {
				if hasUnknown(list.Get(j).Message()) {
					return true
				}
			}
		case hasUnknown(m.Get(f).Message()):
			return true
		}
	}
	return false
}

// ResultTTL is how long a result is stored under its idempotency key. It exceeds the longest client retry
// plus clock skew.
const ResultTTL = SeedTTL + 10*time.Minute

// SeedTTL is ResultTTL for a ReserveKey. It ends first, or a request could get the old seed and then be applied anew.
const SeedTTL = 24 * time.Hour
