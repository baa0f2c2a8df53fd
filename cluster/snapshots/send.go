package snapshots

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/storage"
)

// Shipment is the files of a store on their way to other nodes.
type Shipment struct {
	store  *Store
	dir    string
	list   *list
	reader *Reader // of the snapshot, or nil for files that are sent ahead
}

// Files returns the files of a checkpoint, or nil for portable rows. It makes Reader a transport.FileSource.
func (r *Reader) Files() (transport.Files, error) {
	if !r.meta.Checkpoint {
		return nil, nil
	}
	l, err := r.readList()
	if err != nil {
		return nil, r.store.noteDamage(r.id, err)
	}
	return &Shipment{store: r.store, dir: r.store.path(r.id, storeDir), list: l, reader: r}, nil
}

// ShipAhead returns the tables of the closed store in dir, which may then change. A node that has received them is spared those that
// a later snapshot still has. Call release in the end.
func (s *Store) ShipAhead(dir string) (_ *Shipment, release func(), err error) {
	d, err := s.draft(func(d *Draft) (err error) {
		if err := storage.LinkStore(s.cfg.Storage, dir, d.path(storeDir)); err != nil {
			return err
		}
		d.list.Files, err = s.describe(d.path(storeDir))
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return &Shipment{store: s, dir: d.path(storeDir), list: &list{Files: tablesOf(d.list.Files)}}, d.Discard, nil
}

func tablesOf(files []file) []file {
	return slices.DeleteFunc(slices.Clone(files), func(f file) bool { return !storage.IsTable(f.Name) })
}

// EmptyShipment makes its receiver delete the files that were sent ahead.
func EmptyShipment() *Shipment { return &Shipment{list: &list{}} }

// Size returns the bytes in all files.
func (p *Shipment) Size() int64 { return sizeOf(p.list.Files) }

// Offer describes the files for Store.ReceiveFiles.
func (p *Shipment) Offer() ([]byte, error) { return json.Marshal(p.list) }

// Send writes the file with the given number. Only the receiver verifies it.
func (p *Shipment) Send(w io.Writer, number int) error {
	if number < 0 || number >= len(p.list.Files) {
		return fmt.Errorf("the receiver asks for file %d of %d", number, len(p.list.Files))
	}
	f := p.list.Files[number]
	source, err := p.store.fs.Open(filepath.Join(p.dir, f.Name))
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // only read
	return copyExactly(w, source, f.Size)
}

// Check verifies a file that could not be sent, or has arrived damaged. If it is damaged here too, the snapshot is not sent again.
func (p *Shipment) Check(ctx context.Context, number int) error {
	if p.reader == nil || number < 0 || number >= len(p.list.Files) {
		return nil
	}
	check := func(dir string, f file) error { return p.store.verifyFile(ctx, dir, f, nil) }
	return p.store.noteDamage(p.reader.id, p.reader.checkFiles(p.list.Files[number:number+1], check))
}
