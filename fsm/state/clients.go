package state

import "github.com/keyraft/keyraft/storage"

// listedClient decodes a row for a list, which has no room for an error. A request that reads an unknown field fails by its Watch.
func (v *View) listedClient(row string) *Client {
	c := &Client{}
	if err := decodeInto(c, row); err != nil {
		_ = v.failRead(err)
	}
	return c
}

// ClientName holds a client's ID and display name.
type ClientName struct{ ID, Name string }

// Client returns one client. A miss costs as much as a hit, so that timing does not tell which IDs exist.
func (v *View) Client(tenant, id string) *Client {
	v.noteRead(tableClients)
	var buf [192]byte
	row, ok := v.largeTables.get(appendKey(buf[:0], tableClients, tenant, id))
	if !ok {
		v.decoded.readDecoy()
		return nil
	}
	c, err := v.decoded.getOrDecode(row)
	if err != nil {
		_ = v.failRead(err) // the request fails by its Watch
	}
	return c
}

// ListClients returns up to limit clients of a tenant, starting after the given ID.
func (v *View) ListClients(tenant, after string, limit int) []*Client {
	found, _ := v.FindClients(tenant, Query{After: after, Limit: limit})
	return found
}

// ClientNames returns the IDs and names of up to limit clients of a tenant, starting after the given ID. It
// is much faster than loading whole clients.
func (v *View) ClientNames(tenant, after string, limit int) []ClientName {
	found, _ := clientRows(v, tenant, Query{After: after, Limit: limit}, clientName)
	return found
}

// EachClient calls fn for each client of a tenant. It decodes them all, but leaves the cache of clients alone.
func (v *View) EachClient(tenant string, fn func(*Client)) {
	v.largeTables.scanPrefix(storage.Key(tableClients, tenant), func(row string) bool {
		v.noteRead(tableClients)
		fn(v.listedClient(row))
		return true
	})
}

// ClientsSince calls fn for each client of a tenant that was added or changed since an older view. It may
// also report unchanged clients. It is fast when few clients have changed.
func (v *View) ClientsSince(old *View, tenant string, fn func(*Client)) {
	v.largeTables.scanChanged(old.largeTables, storage.Key(tableClients, tenant), func(row string) { fn(v.listedClient(row)) })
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

// PutClient writes a client and indexes its private-use redirect schemes. If UnusedUntil is set, it schedules
// the client's expiry.
func (b *Batch) PutClient(c *Client) {
	key := storage.Key(tableClients, c.GetTenant(), c.GetId())
	old := b.Client(c.GetTenant(), c.GetId())
	b.indexDocument(c.GetTenant(), c.GetId(), old, c)
	b.indexAgent(old, c)
	b.retireSecrets(old, c)
	b.noteClient(old)
	b.noteClient(c)
	b.noteClientAsOwner(old, c)
	b.noteHops(c.GetTenant(), c.GetId(), old, c)
	b.set(key, encode(c), nil)
	if c.GetUnusedUntil() != 0 {
		b.queueExpiry(c.GetUnusedUntil(), key)
	}
}

// DeleteClient removes a client and its index entries.
func (b *Batch) DeleteClient(tenant, id string) {
	old := b.Client(tenant, id)
	b.indexDocument(tenant, id, old, nil)
	b.indexAgent(old, nil)
	b.subscriberChanges.Clients = append(b.subscriberChanges.Clients, ClientRef{tenant, 0, id}) // its subscriptions go too
	if old != nil {
		b.subscriberChanges.DeletedClients = append(b.subscriberChanges.DeletedClients, old)
	}
	b.noteOwner(tenant, ClientOwner+id, nil)
	b.noteHops(tenant, id, old, nil)
	b.delete(storage.Key(tableClients, tenant, id))
	b.deleteLastUse(tenant, UseOfClient, id)
}

// IsClientNewer reports whether the client with this ID was created after a record that was written at the cluster time ms, by the
// entry with the index generation. Such a record is a former client's. Within one millisecond only the bin tells, from disk.
func (v *View) IsClientNewer(tenant, id string, ms int64, generation uint64) (bool, error) {
	if createdAt := v.Client(tenant, id).GetCreatedAt(); createdAt != ms {
		return createdAt > ms, nil
	}

	former, err := v.BinEntry(tenant, BinClient, id)
	if err != nil {
		return false, err
	}
	return former != nil && former.GetGeneration() >= generation, nil
}
