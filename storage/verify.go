package storage

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// VerifyTable checks each block of a table file against its checksum. Unlike Scrub it needs no open store and decompresses no rows, so it
// costs little more than a copy. It calls pace, unless nil, with the bytes of each read. The error wraps ErrDamaged for a damaged file.
func VerifyTable(ctx context.Context, fs vfs.FS, path string, pace func(bytes int)) error {
	file, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	if pace == nil {
		pace = func(int) {}
	}

	err = verifyBlocks(ctx, pacedFile{file, ctx.Err, pace})
	if _, isSystem := errors.AsType[syscall.Errno](err); err == nil || isSystem || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return fmt.Errorf("%w: %s: %v", ErrDamaged, path, err)
}

func verifyBlocks(ctx context.Context, file pacedFile) (err error) {
	defer recoverPanic(&err)
	source, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return err
	}
	defaults := new(pebble.Options)
	defaults.EnsureDefaults()
	table, err := sstable.NewReader(ctx, source, defaults.MakeReaderOptions()) // it verifies the footer
	if err != nil {
		return err
	}
	defer func() { _ = table.Close() }() // only read
	layout, err := table.Layout()
	if err != nil {
		return err
	}

	var content []byte
	var at uint64
	all := bufio.NewReaderSize(io.NewSectionReader(file, 0, source.Size()), int(min(source.Size(), 256<<10)))
	for _, h := range listBlocks(layout) {
		content = slices.Grow(content[:0], int(h.Length+block.TrailerLen))[:h.Length+block.TrailerLen]
		if _, err := all.Discard(int(h.Offset - at)); err != nil {
			return err
		}
		if _, err := io.ReadFull(all, content); err != nil {
			return err
		}
		if err := block.ValidateChecksum(table.BlockReader().ChecksumType(), content, h); err != nil {
			return err
		}
		at = h.Offset + uint64(len(content))
	}
	return nil
}

// listBlocks returns all blocks of a table, in the order of the file.
func listBlocks(l *sstable.Layout) []block.Handle {
	blocks := slices.Concat(l.Index, l.ValueBlock,
		[]block.Handle{l.TopIndex, l.RangeDel, l.RangeKey, l.ValueIndex, l.Properties, l.MetaIndex, l.BlobReferenceIndex})
	for _, data := range l.Data {
		blocks = append(blocks, data.Handle)
	}
	for _, filter := range l.Filter {
		blocks = append(blocks, filter.Handle)
	}
	blocks = slices.DeleteFunc(blocks, func(h block.Handle) bool { return h.Length == 0 })
	slices.SortFunc(blocks, func(a, b block.Handle) int { return cmp.Compare(a.Offset, b.Offset) })
	return blocks
}
