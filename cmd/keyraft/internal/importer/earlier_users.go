package importer

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/sdk/admin"
)

// earlierUsers holds the users that earlier imports have brought. One list spares a repeated import several requests for each.
type earlierUsers struct {
	areKnown atomic.Bool // the export has one of them, so the list is worth reading

	once  sync.Once
	all   []holder                   // nil if the node cannot list them
	byKey map[string]json.RawMessage // by identity.ImportKey
	err   error
}

// readEarlierUsers fills m.earlier, once.
func (m *Importer) readEarlierUsers(ctx context.Context) error {
	e := &m.earlier
	e.once.Do(func() {
		items, err := listAll[json.RawMessage](ctx, m, collectionOf(KindUser), url.Values{"imported": {"true"}})
		if admin.StatusOf(err) == http.StatusBadRequest { // a node that is not upgraded yet
			return
		}
		e.all, e.byKey, e.err = make([]holder, len(items)), make(map[string]json.RawMessage, len(items)), err
		for i, item := range items {
			if e.err = json.Unmarshal(item, &e.all[i]); e.err != nil {
				return
			}
			e.byKey[identity.ImportKey(e.all[i].ID, e.all[i].Username)] = item
		}
	})
	return e.err
}

// compareWithEarlier sets the result of a user whom an earlier import has brought under the same name. It leaves any other row alone.
func (m *Importer) compareWithEarlier(ctx context.Context, r *Row) error {
	if r.Kind != KindUser || !m.earlier.areKnown.Load() {
		return nil
	}
	if err := m.readEarlierUsers(ctx); err != nil {
		return err
	}
	item := m.earlier.byKey[r.onceKey()]
	if item == nil {
		return nil
	}

	var existing map[string]any
	if err := json.Unmarshal(item, &existing); err != nil {
		return fmt.Errorf("decode the response for %s: %w", r.Name, err)
	}
	if existing["username"] != r.Name {
		return nil
	}
	r.ID, _ = existing["id"].(string)
	return r.compareWith(existing)
}
