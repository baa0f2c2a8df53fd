package state

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/storage"
)

// maxSkippedRows is how many rows a Query passes over before it ends early.
const maxSkippedRows = 100_000

// Query selects a part of a list. The Find methods test it on the encoded rows, and decode only those that they
// return. Their result next is the After with which to continue, or "" at the end; they may return fewer rows than
// Limit before that.
type Query struct {
	After  string // the rows start after this ID or name, which need not exist
	Limit  int
	Search *Search
}

// rowTest decides on an encoded record. nil accepts all.
type rowTest func(record []byte) bool

func fieldNumber(of proto.Message, name protoreflect.Name) protowire.Number {
	return of.ProtoReflect().Descriptor().Fields().ByName(name).Number()
}

// inFields returns the test that searches the named text fields of a record.
func (s *Search) inFields(of proto.Message, names ...protoreflect.Name) rowTest {
	if s == nil {
		return nil
	}
	numbers := make([]protowire.Number, len(names))
	for i, name := range names {
		numbers[i] = fieldNumber(of, name)
	}
	slices.Sort(numbers)
	return func(record []byte) bool {
		for _, number := range numbers {
			if len(record) == 0 {
				break
			}
			var text []byte
			if text, record = cutField(record, number); isFoundIn(s, text) || record == nil { // its reader must learn that it is malformed
				return true
			}
		}
		return false
	}
}

// andField adds a condition on one text field to the test. accepts may be nil.
func (t rowTest) andField(of proto.Message, name protoreflect.Name, accepts func(text []byte) bool) rowTest {
	if accepts == nil {
		return t
	}
	number := fieldNumber(of, name)
	return func(record []byte) bool {
		text, _ := cutField(record, number)
		return accepts(text) && t.accepts(record)
	}
}

func (t rowTest) accepts(record []byte) bool { return t == nil || t(record) }

// cutField returns the content of a text or message field, or nil, and the fields after it. These are nil if the record is
// malformed. It relies on the order in which encode writes fields.
func cutField(record []byte, wanted protowire.Number) (content, rest []byte) {
	for len(record) > 0 {
		number, start, size := protowire.Number(record[0]>>3), 2, shortText(record)
		if size <= 0 {
			if number, _, size = protowire.ConsumeField(record); size < 0 {
				return nil, nil
			}
			_, lengthSize := protowire.ConsumeVarint(record[protowire.SizeTag(number):size])
			start = protowire.SizeTag(number) + max(lengthSize, 0)
		}
		switch {
		case number == wanted:
			return record[start:size], record[size:]
		case number > wanted:
			return nil, record
		}
		record = record[size:]
	}
	return nil, record
}

// keyAfter returns the lowest key below prefix that follows the one with the last part after.
func keyAfter(prefix []byte, after string) []byte {
	if after == "" {
		return prefix
	}
	return append(storage.AppendString(slices.Clone(prefix), after), 0)
}

// scanQuery offers take the rows below prefix, with the last part of their keys, until q is satisfied.
func (v *View) scanQuery(prefix []byte, q Query, take func(id, value []byte) (bool, error)) (next string, err error) {
	var taken, skipped int
	var last string
	done := q.Limit == 0
	err = v.db.Scan(keyAfter(prefix, q.After), storage.PrefixEnd(prefix), func(key, value []byte) error {
		if done {
			next = last
			return storage.ErrStop
		}

		id := key[min(len(prefix)+2, len(key)):] // 2 bytes hold the length
		isTaken, err := take(id, value)
		if isTaken {
			taken++
		} else {
			skipped++
		}
		if done = taken == q.Limit || skipped == maxSkippedRows; done {
			last = string(id)
		}
		return err
	})
	return next, err
}

// recordPointer is a pointer to the record T.
type recordPointer[T any] interface {
	*T
	proto.Message
}

func decodeRow[T any, P recordPointer[T]](table byte, value []byte) (P, error) {
	row := P(new(T))
	if err := decode(table, value, row); err != nil {
		return nil, err
	}
	return row, nil
}

// findRows runs q on a table on disk whose keys are a tenant and an ID. Shorter IDs come first.
func findRows[T any, P recordPointer[T]](v *View, table byte, tenant string, q Query, test rowTest) (found []P, next string, err error) {
	next, err = v.scanQuery(storage.Key(table, tenant), q, func(_, value []byte) (bool, error) {
		if !test.accepts(value) {
			return false, nil
		}
		row, err := decodeRow[T, P](table, value)
		found = append(found, row)
		return true, err
	})
	return found, next, err
}
