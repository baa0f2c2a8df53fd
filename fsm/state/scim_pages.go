package state

import (
	"slices"
	"sync"

	"github.com/keyraft/keyraft/storage"
)

// SCIM asks for a page by its position, and every answer has the total. So that a page need not go through all users of its source,
// a node remembers their number and some of their IDs, until the source gains or loses a user.

const usersPerBookmark = 128

// scimBookmarks describes the users of one source. It is immutable.
type scimBookmarks struct {
	tenant, source string
	generation     uint64 // of the source, since a tenant's deletion removes its users in bulk
	total          int
	after          []string // after[i] is the ID before the position i*usersPerBookmark
}

// scimPages is shared by the views in which all sources have the same users.
type scimPages struct {
	mu  sync.Mutex
	all []*scimBookmarks
}

// without returns a copy for the views after a change of a source's users. Readers of older views cannot write to it.
func (p *scimPages) without(tenant, source string) *scimPages {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &scimPages{all: slices.DeleteFunc(slices.Clone(p.all), isOfSource(tenant, source))}
}

func (p *scimPages) find(source *ScimSource) *scimBookmarks {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.all, isOfSource(source.GetTenant(), source.GetName())); i >= 0 {
		return p.all[i]
	}
	return nil
}

func (p *scimPages) remember(marks *scimBookmarks) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(slices.DeleteFunc(p.all, isOfSource(marks.tenant, marks.source)), marks)
}

func isOfSource(tenant, source string) func(*scimBookmarks) bool {
	return func(marks *scimBookmarks) bool { return marks.tenant == tenant && marks.source == source }
}

// ScimUserPage returns the IDs of up to count users of a source, in the order of ScimUserIDs and after the first skip, and the number of
// all its users.
func (v *View) ScimUserPage(source *ScimSource, skip, count int) (ids []string, total int, err error) {
	marks, err := v.scimBookmarksOf(source)
	if err != nil {
		return nil, 0, err
	}
	if skip >= marks.total || count == 0 {
		return nil, marks.total, nil
	}

	after, rest := marks.after[skip/usersPerBookmark], skip%usersPerBookmark
	ids, err = v.lastParts(tableScimUsers, after, rest+count, source.GetTenant(), source.GetName(), ScimEverybody)
	return ids[min(rest, len(ids)):], marks.total, err
}

func (v *View) scimBookmarksOf(source *ScimSource) (*scimBookmarks, error) {
	marks := v.scimPages.find(source)
	if marks != nil && marks.generation == source.GetGeneration() {
		return marks, nil
	}

	marks = &scimBookmarks{tenant: source.GetTenant(), source: source.GetName(), generation: source.GetGeneration(), after: []string{""}}
	prefix := storage.Key(tableScimUsers, source.GetTenant(), source.GetName(), ScimEverybody)
	err := v.db.Scan(prefix, storage.PrefixEnd(prefix), func(key, _ []byte) error {
		if marks.total++; marks.total%usersPerBookmark == 0 {
			marks.after = append(marks.after, keyPart(key, 3))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	v.scimPages.remember(marks)
	return marks, nil
}
