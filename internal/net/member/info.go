// Package member defines the value types that describe cluster members, including the Info record sent by
// gossip. Info is untrusted.
package member

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
)

// The kinds of cluster member: a Raft node, or a gateway that validates tokens.
const (
	KindNode    = "node"
	KindGateway = "gateway"
)

const (
	// MaxEncoded is the maximum size of an encoded Info in bytes. It always fits in a gossip packet and stays
	// far below the 512 bytes at which memberlist panics.
	MaxEncoded = 199
	maxID      = 64
	version    = 1
	fixed      = 1 + 1 + 4 + 3*8 // version, kind, level, epoch, head, instance
)

// IsRegion reports whether name can label a region: 1 to 63 of a-z, 0-9 and the hyphen.
func IsRegion(name string) bool {
	return name != "" && len(name) <= 63 && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// Info is the record that a member publishes about itself by gossip. All fields are untrusted hints.
type Info struct {
	ID          string // node or gateway id, 1 to 64 bytes
	Kind        string // KindNode or KindGateway
	APIAddr     string // host:port or URL of its API; may be empty
	ClusterAddr string // host:port of its cluster port; empty for a gateway
	Region      string // may be empty
	Level       uint32 // highest feature level that it understands
	Epoch, Head uint64 // position in the event log
	Instance    uint64 // random per process, to detect restarts
}

// Encode returns the binary form of i: a format version byte, a Kind byte and the big-endian numeric fields,
// then the length-prefixed ID, APIAddr and ClusterAddr. It fails if i is invalid or exceeds MaxEncoded bytes.
// A Region follows in the same way, but only if it fits: gateways also find it in the member list.
func (i Info) Encode() ([]byte, error) {
	var kind byte
	switch i.Kind {
	case KindNode:
		kind = 1
	case KindGateway:
		kind = 2
	default:
		return nil, fmt.Errorf("member kind %q is not known; use %q or %q", i.Kind, KindNode, KindGateway)
	}

	if n := fixed + 3 + len(i.ID) + len(i.APIAddr) + len(i.ClusterAddr); n > MaxEncoded {
		return nil, fmt.Errorf("member record has %d bytes, at most %d are allowed; use shorter addresses or a shorter id", n, MaxEncoded)
	}
	if err := i.check(); err != nil {
		return nil, err
	}

	b := make([]byte, 0, MaxEncoded)
	b = append(b, version, kind)
	b = binary.BigEndian.AppendUint32(b, i.Level)
	b = binary.BigEndian.AppendUint64(b, i.Epoch)
	b = binary.BigEndian.AppendUint64(b, i.Head)
	b = binary.BigEndian.AppendUint64(b, i.Instance)
	for _, s := range []string{i.ID, i.APIAddr, i.ClusterAddr} {
		b = append(b, byte(len(s)))
		b = append(b, s...)
	}
	if i.Region != "" && len(b)+1+len(i.Region) <= MaxEncoded {
		b = append(append(b, byte(len(i.Region))), i.Region...)
	}
	return b, nil
}

// Decode strictly parses the output of Encode. The result shares no memory with b.
func Decode(b []byte) (Info, error) {
	if len(b) > MaxEncoded {
		return Info{}, fmt.Errorf("member record has %d bytes, at most %d are allowed", len(b), MaxEncoded)
	}
	if len(b) < fixed+3 {
		return Info{}, errors.New("member record is cut short")
	}
	if b[0] != version {
		return Info{}, fmt.Errorf("member record has version %d, this program reads %d", b[0], version)
	}

	var i Info
	switch b[1] {
	case 1:
		i.Kind = KindNode
	case 2:
		i.Kind = KindGateway
	default:
		return Info{}, fmt.Errorf("member record has kind %d, which is not known", b[1])
	}
	i.Level = binary.BigEndian.Uint32(b[2:])
	i.Epoch = binary.BigEndian.Uint64(b[6:])
	i.Head = binary.BigEndian.Uint64(b[14:])
	i.Instance = binary.BigEndian.Uint64(b[22:])

	b = b[fixed:]
	for _, s := range []*string{&i.ID, &i.APIAddr, &i.ClusterAddr} {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			return Info{}, errors.New("member record is cut short")
		}
		*s, b = string(b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	if len(b) > 1 && len(b) == 1+int(b[0]) {
		i.Region, b = string(b[1:]), nil
	}
	if len(b) != 0 {
		return Info{}, errors.New("member record has bytes after its end")
	}

	if err := i.check(); err != nil {
		return Info{}, err
	}
	return i, nil
}

// check validates the length of the member's ID. The ID and addresses must be printable ASCII without spaces,
// so that they cannot corrupt log or terminal output.
func (i Info) check() error {
	if i.ID == "" || len(i.ID) > maxID {
		return fmt.Errorf("member id has %d bytes, want 1 to %d", len(i.ID), maxID)
	}
	if i.Region != "" && !IsRegion(i.Region) {
		return errors.New("member record has an invalid region")
	}
	for _, s := range []string{i.ID, i.APIAddr, i.ClusterAddr} {
		for _, c := range []byte(s) {
			if c <= ' ' || c > '~' {
				return errors.New("member record has an invalid character in its id or an address")
			}
		}
	}
	return nil
}
