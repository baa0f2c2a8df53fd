package format0

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// row is a row as format 0 has stored it.
type row struct{ key, value []byte }

// conversion writes the rows of format 0 anew. A failed read, or a row that does not fit, aborts it.
type conversion struct {
	*state.Batch
	old   []row // of changedTables, in the order of their keys
	notes []string
}

// Convert brings the store of a backup with feature level 1 into format 1, and returns a sentence for each record that it could not
// carry over exactly. It refuses older data. After an error, the store is of no use.
func Convert(db *storage.DB) (notes []string, err error) {
	defer state.CatchAbort(&err)

	c := &conversion{}
	switch err := CheckStore(db); {
	case errors.Is(err, ErrFormat0):
		c.takeOldRows(db)
		c.write(db, c.convertRecords)
		c.write(db, c.closeWhatWouldOpen)
	case errors.Is(err, command.ErrUnreleased):
		return nil, errOlder
	case err != nil:
		return nil, err
	}

	// Without APIs, format 0 differs only in its lookups.
	c.write(db, func() { c.RebuildLookups() })
	return c.notes, nil
}

// write commits the changes of do. The store stays at its place in the log.
func (c *conversion) write(db *storage.DB, do func()) {
	v := must(state.Load(db))
	c.Batch = state.NewBatch(v)
	defer c.Close()

	do()
	must(c.Commit(v.Index(), v.Applied().Term))
}

// takeOldRows moves the rows that this build cannot read from the store into c.old, and checks that it can read all others.
func (c *conversion) takeOldRows(db *storage.DB) {
	w := db.NewBatch()
	defer w.Close()

	abortOn(db.Scan(nil, nil, func(key, value []byte) error {
		table := state.TableByNumber(key[0])
		switch {
		case table == nil, key[0] == tableRunningUsage:
			return errOlder
		case key[0] == tableAudienceRules && keyParts(key)[1] == "application":
		case slices.Contains(changedTables, key[0]):
			c.old = append(c.old, row{bytes.Clone(key), bytes.Clone(value)})
			w.Delete(key)
		case table.Record != nil:
			record := table.Record.ProtoReflect().Type().New().Interface()
			if proto.Unmarshal(value, record) != nil || state.UnknownField(record) != 0 {
				return errOlder
			}
		}
		return nil
	}))
	abortOn(w.Commit())
}

// each calls fn for the old rows of a table.
func (c *conversion) each(table byte, fn func(key []string, value []byte)) {
	for _, r := range c.old {
		if r.key[0] == table {
			fn(keyParts(r.key), r.value)
		}
	}
}

// oldRow returns the fields of the old row with this key, which must exist.
func (c *conversion) oldRow(key []byte) message {
	i, _ := slices.BinarySearchFunc(c.old, key, func(r row, key []byte) int { return bytes.Compare(r.key, key) })
	return parse(c.old[i].value)
}

// convertRecords writes the records, from which the batch derives the audience rules anew. Each table may read those before it.
func (c *conversion) convertRecords() {
	c.each(tableAPIs, func(_ []string, value []byte) { c.PutAPI(nil, decodeAPI(value)) })
	c.each(tableDeletions, func(key []string, value []byte) {
		d := &state.Deletion{}
		old := decodeAs(d, value, deletionNumbers)
		d.Api = decodeAPI(old.bytes(deletionAPI))
		c.PutDeletion(key[0], key[1], key[2], d)
	})
	c.each(tableBin, func(_ []string, value []byte) {
		e := &state.BinEntry{}
		old := decodeAs(e, value, entryNumbers)
		e.Api = decodeAPI(old.bytes(entryAPI))
		c.PutInBin(e, nil)
	})

	c.each(tableSubscriptions, func(_ []string, value []byte) { c.PutSubscription(nil, c.convertSubscription(value)) })
	c.each(tableBinParts, func(key []string, value []byte) {
		part := &state.BinPart{}
		if raw := decodeAs(part, value, partNumbers).bytes(partSubscription); raw != nil {
			part.Subscription = c.convertSubscription(raw)
		}
		c.PutBinPart(&state.BinEntry{Tenant: key[0], Kind: key[1], Id: key[2]}, part)
	})
	c.convertCounts()
}

// convertSubscription converts a subscription whose API and holder may be in the bin.
func (c *conversion) convertSubscription(raw []byte) *state.Subscription {
	tenant, name := string(parse(raw).bytes(1)), string(parse(raw).bytes(2))
	api := c.API(tenant, name)
	if api == nil {
		api = c.BinEntry(tenant, state.BinAPI, name).GetApi()
	}

	s := decodeSubscription(raw, api)
	c.keepScopesOfClient(s, api)
	return s
}

// note lists a record that is not carried over exactly.
func (c *conversion) note(tenant, format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf("format 0, tenant %q: ", tenant)+fmt.Sprintf(format, args...))
}
