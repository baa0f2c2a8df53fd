package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
)

// The layout of version 2 of bbolt's file format. Sizes and offsets are in bytes.
const (
	headerSize = 16 // of a page, of each of its elements, and of a bucket
	metaSumAt  = 72 // the checksum, with which a meta page's content ends
	branchPage = 1
	leafPage   = 2
)

// pageReader checks the structure of a bbolt file. bbolt trusts it, and so can loop for ever on a damaged page, or
// panic on a goroutine of its own. The methods panic on an offset outside its page, so call them inside withFile.
type pageReader struct {
	file    io.ReaderAt
	size    uint64 // of a page
	salvage bool   // see Options
	seen    []bool // by page ID
}

// checkMetas verifies both meta pages, because bbolt silently drops the last transaction if the newer one is bad.
// Their content fits into one sector, so a power cut cannot tear it.
func (r pageReader) checkMetas() error {
	for id := range uint64(2) {
		page, err := r.readPage(id)
		if err != nil {
			return err
		}
		sum := fnv.New64a()
		_, _ = sum.Write(page[headerSize:metaSumAt])
		if sum.Sum64() != binary.NativeEndian.Uint64(page[metaSumAt:]) {
			return fmt.Errorf("%w: the checksum of meta page %d is wrong", errDamaged, id)
		}
	}
	return nil
}

// readPage returns a page with its overflow pages. Each may be read only once.
func (r pageReader) readPage(id uint64) ([]byte, error) {
	var page []byte
	for next, last := id, id; next <= last; next++ {
		if last >= uint64(len(r.seen)) || r.seen[next] {
			return nil, fmt.Errorf("%w: page %d is used twice or lies outside the file", errDamaged, next)
		}
		r.seen[next] = true
		page = append(page, make([]byte, r.size)...)
		if _, err := r.file.ReadAt(page[(next-id)*r.size:], int64(next*r.size)); err != nil {
			return nil, err
		}
		if binary.NativeEndian.Uint64(page) != id {
			return nil, fmt.Errorf("%w: page %d has another ID", errDamaged, id)
		}
		last = id + uint64(binary.NativeEndian.Uint32(page[12:]))
	}
	return slices.Clip(page), nil
}

// checkTree checks the pages under id and returns their last key. The keys must ascend, and begin with first unless
// that is nil. Only the file's top tree holds buckets.
func (r pageReader) checkTree(id uint64, first []byte, top bool) (last []byte, err error) {
	page, err := r.readPage(id)
	if err != nil {
		return nil, err
	}
	return r.checkPage(page, id, first, top)
}

// checkPage is checkTree for a page that has been read. The slice's capacity must end with the page.
func (r pageReader) checkPage(page []byte, id uint64, first []byte, top bool) (last []byte, err error) {
	order := binary.NativeEndian
	kind, count := order.Uint16(page[8:]), int(order.Uint16(page[10:]))
	mayBeEmpty := kind == leafPage && first == nil
	if known := kind == leafPage || kind == branchPage; !known || count == 0 && !mayBeEmpty {
		return nil, fmt.Errorf("%w: page %d has a bad header", errDamaged, id)
	}
	if !r.hasAllElements(page) {
		return nil, fmt.Errorf("%w: page %d has lost elements", errDamaged, id)
	}

	for i := 1; i <= count && err == nil; i++ {
		element := page[i*headerSize:]
		fields, isBucket := element, top
		if kind == leafPage { // its elements begin with flags
			fields, isBucket = element[4:], order.Uint32(element)&1 != 0
		}
		data := element[order.Uint32(fields):]
		key := data[:order.Uint32(fields[4:])]
		misplaced := i == 1 && first != nil && !bytes.Equal(key, first)
		if misplaced || isBucket != top || bytes.Compare(key, last) <= 0 {
			return nil, fmt.Errorf("%w: page %d has a bad key", errDamaged, id)
		}

		if kind == branchPage {
			last, err = r.checkTree(order.Uint64(fields[8:]), key, top)
			continue
		}

		last = key
		value := slices.Clip(data[len(key):][:order.Uint32(fields[8:])])
		switch {
		case !top:
		case order.Uint64(value) != 0:
			_, err = r.checkTree(order.Uint64(value), nil, false)
		default: // a small bucket's page lies in its value
			_, err = r.checkPage(value[headerSize:], id, nil, false)
		}
	}
	return last, err
}

// hasAllElements checks a page's count against its first key, which begins right after the elements.
func (r pageReader) hasAllElements(page []byte) bool {
	order := binary.NativeEndian
	count, first := int(order.Uint16(page[10:])), page[headerSize:]
	if r.salvage || count == 0 && len(first) == 0 {
		return true
	}
	if order.Uint16(page[8:]) == leafPage {
		first = first[4:]
	}
	return int(order.Uint32(first)) == count*headerSize
}
