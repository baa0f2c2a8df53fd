package format0

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// Survey tells from the rows of a state with feature level 1 which build has written them. It goes only by what no later build
// writes, so it takes a damaged row for one of format 1. The zero value has seen no row.
type Survey struct {
	isFormat0  bool
	hasLookups bool // which format 0 has brought
	seemsOlder bool // a row lacks its lookups, unless they come later, or has fields that format 0 no longer had
	// doubtful holds the deletions whose API has either an audience in format 0, or an owner in format 1. Their lookups tell.
	doubtful [][]string
}

// Add looks at a row. Rows must come in the order of their keys.
func (s *Survey) Add(key, value []byte) {
	s.isFormat0 = s.isFormat0 || s.hasOldForm(key, value)

	if key[0] == tableLookups || key[0] == tableLifetimes && isNumber(value) {
		s.hasLookups = true
	}
	if !s.hasLookups && !s.seemsOlder {
		s.seemsOlder = seemsOlder(key, value)
	}
}

// Err returns nil for format 1, ErrFormat0, or command.ErrUnreleased for anything older.
func (s *Survey) Err() error {
	switch {
	case s.seemsOlder && !s.hasLookups:
		return command.ErrUnreleased
	case s.isFormat0:
		return ErrFormat0
	}
	return nil
}

// hasOldForm reports whether a row has a number where format 1 has a text, or the like.
func (s *Survey) hasOldForm(key, value []byte) bool {
	switch key[0] {
	case tableAPIs:
		return parse(value).flag(apiCreatedAt)
	case tableBin:
		return parse(parse(value).bytes(entryAPI)).flag(apiCreatedAt)
	case tableSubscriptions:
		return parse(value).flag(subscriptionCreatedAt)
	case tableBinParts:
		return parse(parse(value).bytes(partSubscription)).flag(subscriptionCreatedAt)
	case tableCounts:
		return parse(value).flag(countExpiresAt)
	case tableUsage:
		return parse(value).flag(usageExpiresAt)
	case tableDeletions:
		api, parts := parse(parse(value).bytes(deletionAPI)), keyParts(key)
		if api.bytes(apiNormalAudience) != nil && api.bytes(apiCreatedAt) == nil { // format 1 has its audiences under that number
			s.doubtful = append(s.doubtful, []string{parts[0], "gone " + parts[1] + " audience", parts[2]})
		}
		return api.bytes(apiOwner) != nil || api.bytes(apiScopes) != nil
	case tableLookups:
		return slices.ContainsFunc(s.doubtful, func(deletion []string) bool {
			parts := keyParts(key)
			return slices.Equal(deletion, []string{parts[0], parts[1], parts[3]})
		})
	}
	return false
}

// isNumber tells a count of lifetimes from the record that older builds had in that table.
func isNumber(value []byte) bool {
	return len(value) > 0 && !slices.ContainsFunc(value, func(c byte) bool { return c < '0' || c > '9' })
}

// seemsOlder reports whether a row cannot be of format 0 or 1 in a state without lookups.
func seemsOlder(key, value []byte) bool {
	if key[0] == tableRevocations {
		return len(value) == olderRevocationSize
	}

	table := state.TableByNumber(key[0])
	if table == nil || table.Record == nil || slices.Contains(changedTables, key[0]) {
		return key[0] == tableAPIs || key[0] == tableLifetimes
	}
	record := table.Record.ProtoReflect().Type().New().Interface()
	if proto.Unmarshal(value, record) != nil {
		return false
	}

	switch r := record.(type) {
	case *state.User:
		r.Email = "" // format 0 had no lookup for it
	case *state.Application:
		r.DefaultAudience = ""
	case *state.ScimSource:
		return r.GetJoinBy() == "" && r.GetGeneration() == 0
	}
	return hasRetiredField(record) || state.HasLookups(key, record)
}

// hasRetiredField reports whether m has an unknown field whose number is too low for a newer release.
func hasRetiredField(m proto.Message) bool {
	number := state.UnknownField(m)
	return number != 0 && command.FieldLevel(number) == 1
}

// CheckStore returns Survey.Err for a store, or the error of a read. It skips the rows that can tell nothing.
func CheckStore(db *storage.DB) error {
	var s Survey
	add := func(key, value []byte) error {
		s.Add(key, value)
		return nil
	}
	addFirst := func(key, value []byte) error {
		s.Add(key, value)
		return storage.ErrStop
	}

	if err := errors.Join(scanTable(db, tableLookups, addFirst), scanTable(db, tableLifetimes, addFirst)); err != nil {
		return err
	}
	if !s.hasLookups {
		if err := db.Scan(nil, nil, add); err != nil {
			return err
		}
		return s.Err()
	}

	err := errors.Join(
		scanTable(db, tableAPIs, add), scanTable(db, tableSubscriptions, addFirst), scanTable(db, tableDeletions, add),
		scanTable(db, tableBin, add), scanTable(db, tableBinParts, add),
		scanTable(db, tableCounts, addFirst), scanTable(db, tableUsage, addFirst))
	for _, deletion := range s.doubtful {
		prefix := storage.Key(tableLookups, deletion[0], deletion[1])
		err = errors.Join(err, db.Scan(prefix, storage.PrefixEnd(prefix), add))
	}
	if err != nil {
		return err
	}
	return s.Err()
}

// WritesOldAPI reports whether a command of the Raft log writes an API in the form from before format 1. Every other command that
// differs needs such an API first.
func WritesOldAPI(e command.Envelope) bool {
	kind, payload := unwrap(e)
	if kind != command.KindPutAPI {
		return false
	}
	rule := string(parse(parse(payload).bytes(1)).bytes(apiSubscription)) // format 1 has the visibility under that number
	return rule == state.ByApproval || rule == state.SelfService || rule == state.Open
}

// CheckEntry is like Survey.Err for an entry of the Raft log. It cannot tell an API of format 0 from an older one.
func CheckEntry(entry []byte) error {
	_, envelopes, _ := command.ParseEntry(entry) // whoever applies it reports that
	for _, e := range envelopes {
		if WritesOldAPI(e) {
			return ErrFormat0
		}
		if isOlderCommand(e) {
			return command.ErrUnreleased
		}
	}
	return nil
}

func isOlderCommand(e command.Envelope) bool {
	kind, payload := unwrap(e)
	if kind == command.KindPutSubscription || kind == command.KindRecordCounts { // these differ in format 0 too
		return false
	}
	c, err := command.New(kind, command.Version)
	if err != nil {
		return kind != 0 && command.KindLevel(kind) == 1
	}
	if proto.Unmarshal(payload, c) != nil {
		return false
	}

	if put, ok := c.(*command.PutScimSource); ok && put.GetSource().GetJoinBy() == "" {
		return true
	}
	return hasRetiredField(c)
}

// unwrap returns a command without the audit row around it.
func unwrap(e command.Envelope) (command.Kind, []byte) {
	if e.Kind != command.KindAudited {
		return e.Kind, e.Payload
	}
	audited := parse(e.Payload)
	return command.Kind(audited.integer(3)), audited.bytes(5)
}
