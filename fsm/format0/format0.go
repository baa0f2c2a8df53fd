// Package format0 knows the data of builds from before format 1. Those have the same format mark, but other field numbers, so a Survey
// tells them apart by their rows. Convert turns a backup of format 0, which is commit 67243c64, into format 1. Older data is only
// recognized. No other package knows what these formats look like (ADR 16).
package format0

import (
	"errors"

	"github.com/keyraft/keyraft/storage"
)

// ErrFormat0 ends a message about data that must be converted before this build can read it. The data is not damaged.
var ErrFormat0 = errors.New("a build from before format 1, which stored APIs in another form; nothing was changed. " +
	"Run 'keyraft operator snapshot save' or 'keyraft operator snapshot rescue' with that build. Then create a cluster with this one, " +
	"in an empty data folder, and run 'keyraft operator snapshot restore FILE --foreign --replace', which converts a backup of format 0 " +
	"(docs/operate/upgrade.md)")

// The tables that format 0 holds in another form, or that tell it from older data.
const (
	tableRevocations   = 0x0b
	tableAPIs          = 0x24
	tableSubscriptions = 0x3c
	tableAudienceRules = 0x4f
	tableLifetimes     = 0x50
	tableDeletions     = 0x5b
	tableBin           = 0x5f
	tableBinParts      = 0x60
	tableLookups       = 0x64
	tableCounts        = 0x68
	tableUsage         = 0x69
	tableRunningUsage  = 0x6c // only in format 1
)

// olderRevocationSize is the size of a revocation's row in some builds from before format 0.
const olderRevocationSize = 40

// changedTables lists the tables whose rows may have another form in format 0.
var changedTables = []byte{
	tableAPIs, tableSubscriptions, tableAudienceRules, tableDeletions, tableBin, tableBinParts, tableCounts, tableUsage,
}

func scanTable(db *storage.DB, table byte, fn func(key, value []byte) error) error {
	return db.Scan([]byte{table}, []byte{table + 1}, fn)
}

// keyParts returns the strings of which a key consists after its table. It has at least four, which may be empty.
func keyParts(key []byte) (parts []string) {
	for part, rest, ok := storage.CutString(key[1:]); ok; part, rest, ok = storage.CutString(rest) {
		parts = append(parts, part)
	}
	return append(parts, make([]string, max(4-len(parts), 0))...)
}
