package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/storage"
)

// Usage outlives its API, and a name can pass to another. So each API has a book, found by its name and its creation time. The rows
// of a name's first book are keyed by that name alone, as all rows are at feature level 1.

// unknownCreation stands for the creation time of an API that was gone before it had a book.
const unknownCreation = 1

func usageBookKey(tenant, api string, createdAt int64) []byte {
	return binary.BigEndian.AppendUint64(storage.Key(tableUsageBooks, tenant, api), uint64(createdAt))
}

// RowName returns what stands for the API in the keys of the book's rows.
func (k *UsageBook) RowName(api string) string {
	if !k.GetIsLater() {
		return api
	}
	return api + "\x00" + strconv.FormatInt(k.GetApiCreatedAt(), 10)
}

// findUsageBook returns an API's book. If it has none, that is the one which it would get, without an expiry.
func findUsageBook(scan scanner, tenant, api string, createdAt int64) (*UsageBook, error) {
	book := &UsageBook{ApiCreatedAt: createdAt}
	key := usageBookKey(tenant, api, createdAt)
	err := scan(key, storage.PrefixEnd(key), func(_, value []byte) error { return decode(tableUsageBooks, value, book) })
	if err != nil || book.IsStored() {
		return book, err
	}

	name := storage.Key(tableUsageBooks, tenant, api)
	err = scan(name, storage.PrefixEnd(name), func(_, _ []byte) error {
		book.IsLater = true
		return storage.ErrStop
	})
	return book, err
}

// IsStored reports whether the API has this book already.
func (k *UsageBook) IsStored() bool { return k.GetExpiresAt() != 0 }

// UsageBook returns the book of the API that was created at that millisecond, or the one that it would get. It reads from disk.
func (v *View) UsageBook(tenant, api string, createdAt int64) (*UsageBook, error) {
	return findUsageBook(v.db.Scan, tenant, api, createdAt)
}

// UsageBook is View.UsageBook, and sees the batch's own writes.
func (b *Batch) UsageBook(tenant, api string, createdAt int64) *UsageBook {
	return must(findUsageBook(b.w.Scan, tenant, api, createdAt))
}

// UsageBooks returns the books of all APIs of one name, oldest first. It reads from disk.
func (v *View) UsageBooks(tenant, api string) ([]*UsageBook, error) {
	return scanRecords[UsageBook](v.db.Scan, tableUsageBooks, tenant, api)
}

// UsageBooks is View.UsageBooks, and sees the batch's own writes.
func (b *Batch) UsageBooks(tenant, api string) []*UsageBook {
	return must(scanRecords[UsageBook](b.w.Scan, tableUsageBooks, tenant, api))
}

// LastDeleted returns the book whose API was in use last, or nil if there are none.
func LastDeleted(books []*UsageBook) *UsageBook {
	if len(books) == 0 {
		return nil
	}
	lastSeen := func(k *UsageBook) int64 { return max(k.GetDeletedAt(), k.GetApiCreatedAt()) }
	return slices.MaxFunc(books, func(a, b *UsageBook) int {
		return cmp.Or(cmp.Compare(lastSeen(a), lastSeen(b)), cmp.Compare(a.GetApiCreatedAt(), b.GetApiCreatedAt()))
	})
}

// NamedUsageBook is a book with the name of its API.
type NamedUsageBook struct {
	API string
	*UsageBook
}

// ListUsageBooks returns up to limit books of a tenant that follow the one of the given API. It reads from disk.
func (v *View) ListUsageBooks(tenant, afterAPI string, afterCreation int64, limit int) (books []NamedUsageBook, err error) {
	end := storage.PrefixEnd(storage.Key(tableUsageBooks, tenant))
	err = v.db.Scan(usageBookKey(tenant, afterAPI, afterCreation+1), end, func(key, value []byte) error {
		if len(books) == limit {
			return storage.ErrStop
		}
		book, err := decodeRow[UsageBook](tableUsageBooks, value)
		books = append(books, NamedUsageBook{keyPart(key, 1), book})
		return err
	})
	return books, err
}

// KeepUsageBook writes a book, which stays at least until the given second.
func (b *Batch) KeepUsageBook(tenant, api string, book *UsageBook, until int64) {
	expiredAt := book.GetExpiresAt()
	book.ExpiresAt = max(expiredAt, until)
	b.setExpiring(usageBookKey(tenant, api, book.GetApiCreatedAt()), encode(book), expiredAt, book.GetExpiresAt())
}

// UsageExpiry returns the second until which usage from the second at is kept.
func UsageExpiry(at int64) int64 { return usageExpiry(plans.Month, at) }

// OpenUsageBooks gives a book to a tenant's usage from feature level 1. That belongs to the API in use, or else to the one that was
// deleted last, since a new API has erased the usage of its name. now is in seconds.
func (b *Batch) OpenUsageBooks(tenant string, now int64) {
	for _, name := range b.listUsedNames(tenant) {
		if slices.Contains([]byte(name), 0) || len(b.UsageBooks(tenant, name)) > 0 {
			continue
		}

		book := &UsageBook{ApiCreatedAt: b.API(tenant, name).GetCreatedAt()}
		if book.GetApiCreatedAt() == 0 {
			deleted := b.BinEntry(tenant, BinAPI, name)
			book.ApiCreatedAt = cmp.Or(deleted.GetApi().GetCreatedAt(), unknownCreation)
			book.DeletedAt = deleted.GetDeletedAt()
			book.WasOpen = deleted.GetApi().IsOpen()
		}
		b.KeepUsageBook(tenant, name, book, UsageExpiry(now))
	}
}

// listUsedNames returns the results of UsageBook.RowName that have rows. It reads one row of each.
func (b *Batch) listUsedNames(tenant string) (names []string) {
	from := storage.Key(tableRunningUsage, tenant)
	end := storage.PrefixEnd(from)
	for from != nil {
		var next []byte
		abortOn(b.w.Scan(from, end, func(key, _ []byte) error {
			names = append(names, keyPart(key, 1))
			next = storage.PrefixEnd(storage.Key(tableRunningUsage, tenant, keyPart(key, 1)))
			return storage.ErrStop
		}))
		from = next
	}
	return names
}
