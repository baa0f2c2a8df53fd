package logstore

import "encoding/binary"

const keyApplied = "KeyraftApplied"

// WriteApplied notes that the node has applied the entry with this index and term, so it was committed. The
// state forgets that in a crash, because it has no log of its own.
func (s *Store) WriteApplied(index, term uint64) error {
	value := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, index), term)
	return s.write("set", func() error { return s.engine.Set([]byte(keyApplied), value) })
}

// ReadApplied returns what WriteApplied has stored, or zeros if there is no readable note.
func (s *Store) ReadApplied() (index, term uint64) {
	var value []byte
	err := catchPanics(func() (err error) {
		value, err = s.engine.Get([]byte(keyApplied))
		return err
	})
	if err != nil || len(value) != 16 {
		return 0, 0
	}
	return binary.BigEndian.Uint64(value), binary.BigEndian.Uint64(value[8:])
}
