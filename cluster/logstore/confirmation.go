package logstore

import (
	"encoding/binary"
	"hash/crc32"
)

const keyConfirmation = "KeyraftConfirmation"

// Confirmation says how recent a node's state was, so that the node knows after a restart. The zero value
// confirms nothing. Times are Unix milliseconds.
type Confirmation struct {
	At     int64 // the state includes every write that was acknowledged before this time
	SeenAt int64 // the node's clock has shown this time

	// The state, which is committed.
	Epoch, Head, Index, Term uint64
	Chain                    [32]byte
}

// WriteConfirmation durably replaces the stored confirmation.
func (s *Store) WriteConfirmation(c Confirmation) error {
	value, err := binary.Append(nil, binary.BigEndian, c)
	if err != nil {
		return err
	}
	value = binary.BigEndian.AppendUint32(value, crc32.ChecksumIEEE(value))
	return s.write("set", func() error { return s.engine.Set([]byte(keyConfirmation), value) })
}

// ReadConfirmation returns what WriteConfirmation has stored, or the zero value if that is missing or damaged.
func (s *Store) ReadConfirmation() (c Confirmation) {
	var value []byte
	err := catchPanics(func() (err error) {
		value, err = s.engine.Get([]byte(keyConfirmation))
		return err
	})
	size := binary.Size(c)
	if err != nil || len(value) != size+crc32.Size || binary.BigEndian.Uint32(value[size:]) != crc32.ChecksumIEEE(value[:size]) {
		return c
	}
	_, _ = binary.Decode(value, binary.BigEndian, &c) // the length is right
	return c
}
