package state

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/internal/subscription"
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

// FindClients runs q on the IDs and names of a tenant's clients.
func (v *View) FindClients(tenant string, q Query) (found []*Client, next string) {
	return clientRows(v, tenant, q, v.listedClient)
}

func clientRows[T any](v *View, tenant string, q Query, read func(row string) T) (found []T, next string) {
	prefix := storage.Key(tableClients, tenant)
	id, skipped := "", 0
	v.largeTables.scanRange(keyAfter(prefix, q.After), storage.PrefixEnd(prefix), func(rows []string) bool {
		// The rows lie all over the heap. In a loop this short, the processor waits for many of them at once.
		var keyEnds [fanout]int
		start := len(prefix) + 2 // after the ID's length
		for i, row := range rows {
			keyEnds[i] = start + int(row[start-2])<<8 + int(row[start-1])
		}
		for i, row := range rows {
			if len(found) == q.Limit || skipped == maxSkippedRows {
				next = id
				return false
			}
			v.noteRead(tableClients)
			id = row[start:keyEnds[i]]
			if isFoundIn(q.Search, id) || isFoundIn(q.Search, packedName(row[keyEnds[i]:len(row)-2])) {
				found = append(found, read(row))
			} else {
				skipped++
			}
		}
		return true
	})
	return found, next
}

// FindAgents runs q on the IDs, names and purposes of a tenant's agents. If owner is not "", it looks only at
// that user's.
func (v *View) FindAgents(tenant, owner string, q Query) (found []*Client, next string, err error) {
	prefix := storage.Key(tableAgents, tenant)
	if owner != "" {
		prefix = storage.Key(tableAgentsByOwner, tenant, owner)
	}
	agentField := fieldNumber(&Client{}, "agent")
	byName, byPurpose := q.Search.inFields(&Client{}, "id", "name"), q.Search.inFields(&Agent{}, "purpose")
	var key, record []byte
	next, err = v.scanQuery(prefix, q, func(id, _ []byte) (bool, error) {
		key = appendKey(key[:0], tableClients, tenant, string(id))
		row, ok := v.largeTables.get(key)
		if !ok { // the index on disk may be newer than the view
			return false, nil
		}
		record = unpackClient(record[:0], row)
		agent, _ := cutField(record, agentField)
		if agent == nil || !byName.accepts(record) && !byPurpose.accepts(agent) {
			return false, nil
		}
		found = append(found, v.listedClient(row))
		return true, nil
	})
	return found, next, err
}

// UserQuery is a Query for users. Its search covers the ID, username, name and mail address.
type UserQuery struct {
	Query
	InNameOrder bool                   // sorts by User.Key instead of the ID
	Password    func(hash []byte) bool // if set, it selects users by their password hash, which it must not keep
}

// FindUsers runs q on a tenant's users.
func (v *View) FindUsers(tenant string, q UserQuery) (found []*User, next string, err error) {
	test := q.Search.inFields(&User{}, "id", "username", "name", "email").andField(&User{}, "password", q.Password)
	if q.InNameOrder {
		return findInNameOrder[User](v, nameOrder{tableUsers, tableUsersByName, fieldNumber(&User{}, "key")}, tenant, q.Query, test)
	}
	return findRows[User](v, tableUsers, tenant, q.Query, test)
}

// FindAPIs runs q on the names and contexts of a tenant's APIs. Shorter names come first.
func (v *View) FindAPIs(tenant string, q Query) (found []*API, next string, err error) {
	return findRows[API](v, tableAPIs, tenant, q, q.Search.inFields(&API{}, "name", "context"))
}

// APIsOwnedBy returns the names of up to limit APIs with this owner, who must not be "". It reads from disk.
func (v *View) APIsOwnedBy(tenant, owner string, limit int) ([]string, error) {
	return lookUp(v.db.Scan, tenant, APIsByOwner, limit, owner)
}

// FindAPIsInNameOrder is FindAPIs in alphabetical order.
func (v *View) FindAPIsInNameOrder(tenant string, q Query) (found []*API, next string, err error) {
	order := nameOrder{tableAPIs, tableAPIs, fieldNumber(&API{}, "name")}
	return findInNameOrder[API](v, order, tenant, q, q.Search.inFields(&API{}, "name", "context", "title"))
}

// FindApplications runs q on the IDs and names of a tenant's own applications.
func (v *View) FindApplications(tenant string, q Query) (found []*Application, next string, err error) {
	return findRows[Application](v, tableApplications, tenant, q, q.Search.inFields(&Application{}, "id", "name"))
}

// FindOwnerships runs q on the names and owners of a tenant's ownership records.
func (v *View) FindOwnerships(tenant string, q Query) (found []*Ownership, next string, err error) {
	return findRows[Ownership](v, tableOwnerships, tenant, q, q.Search.inFields(&Ownership{}, "name", "owner"))
}

// FindAPIKeys runs q on the IDs and names of a tenant's API keys. Unless they are "", application narrows it to its keys, and api
// to those that name this API, or that name none and belong to an application with a subscription to it. At an open API they need none.
func (v *View) FindAPIKeys(tenant, api, application string, q Query) (found []*APIKey, next string, err error) {
	record, err := v.API(tenant, api)
	if err != nil {
		return nil, "", err
	}

	applicationField, apisField := fieldNumber(&APIKey{}, "application"), fieldNumber(&APIKey{}, "apis")
	successorsField := fieldNumber(&APIKey{}, "successors")
	forAPI := func(row []byte) bool {
		owner, rest := cutField(row, applicationField)
		name, rest := cutField(rest, apisField)
		if name == nil {
			return record != nil && record.IsOpen() || v.SubscriptionRule(tenant, api, subscription.OfApplication("", string(owner))) != nil
		}
		for name != nil && string(name) != api {
			if name, rest = cutField(rest, apisField); name == nil {
				name, rest = cutField(rest, successorsField)
			}
		}
		return name != nil
	}

	test := q.Search.inFields(&APIKey{}, "id", "name")
	add := func(_, value []byte) (bool, error) {
		if !test.accepts(value) || api != "" && !forAPI(value) {
			return false, nil
		}
		key, err := decodeRow[APIKey](tableAPIKeys, value)
		found = append(found, key)
		return true, err
	}

	if application == "" {
		next, err = v.scanQuery(storage.Key(tableAPIKeys, tenant), q, add)
		return found, next, err
	}
	next, err = v.scanQuery(storage.Key(tableAPIKeysByApplication, tenant, application), q, func(id, _ []byte) (bool, error) {
		value, err := v.valueAt(storage.Key(tableAPIKeys, tenant, string(id)))
		if value == nil { // revoked since the scan began
			return false, err
		}
		return add(id, value)
	})
	return found, next, err
}
