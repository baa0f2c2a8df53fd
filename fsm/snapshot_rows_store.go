package fsm

import (
	"io"

	"github.com/keyraft/keyraft/storage"
)

// BuildFromRows makes dir a closed store with the rows of a snapshot stream.
func BuildFromRows(dir string, o storage.Options, r io.Reader) error {
	s, err := newReader(r)
	if err != nil {
		return err
	}
	return storage.BuildStore(dir, o, s.eachRow)
}
