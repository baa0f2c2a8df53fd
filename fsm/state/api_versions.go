package state

import (
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/storage"
)

// EarlierVersion returns the name of the version before this one, or "". It passes over deleted versions.
func (a *API) EarlierVersion() string {
	if a.GetSkipsDeleted() {
		return a.GetSkipsTo()
	}
	return a.GetSucceeds()
}

var versionFields = sync.OnceValue(func() [3]protowire.Number {
	return [...]protowire.Number{fieldNumber(&API{}, "succeeds"), fieldNumber(&API{}, "skips_deleted"), fieldNumber(&API{}, "skips_to")}
})

// readVersionLink returns those fields of an API's row that EarlierVersion needs. The others may be large.
func readVersionLink(row []byte) *API {
	fields := versionFields()
	succeeds, row := cutField(row, fields[0])
	if len(succeeds) == 0 {
		return nil
	}
	skips, row := cutField(row, fields[1])
	to, _ := cutField(row, fields[2])
	return &API{Succeeds: string(succeeds), SkipsDeleted: skips != nil, SkipsTo: string(to)}
}

// PredecessorOf returns the earlier version of an API, or "". hasGap means that the API, or the one that it succeeds, is deleted.
func (b *Batch) PredecessorOf(tenant, api string) (earlier string, hasGap bool) {
	row, exists := b.get(storage.Key(tableAPIs, tenant, api))
	link := readVersionLink(row)
	return link.EarlierVersion(), !exists || link.GetSkipsDeleted()
}

// succession links an API, called later, to the one that it names in succeeds, and to its earlier version.
type succession struct{ later, named, earlier string }

// listSuccessions scans a tenant's APIs, since no lookup has the disabled ones.
func listSuccessions(scan scanner, tenant string) (all []succession, err error) {
	prefix := storage.Key(tableAPIs, tenant)
	err = scan(prefix, storage.PrefixEnd(prefix), func(key, row []byte) error {
		if link := readVersionLink(row); link != nil {
			all = append(all, succession{keyPart(key, 1), link.GetSucceeds(), link.EarlierVersion()})
		}
		return nil
	})
	return all, err
}

// EachSuccession calls fn for the tenant's APIs that succeed another, with what EarlierVersion returns. It reads from disk.
func (v *View) EachSuccession(tenant string, fn func(later, earlier string)) error {
	all, err := listSuccessions(v.db.Scan, tenant)
	for _, s := range all {
		fn(s.later, s.earlier)
	}
	return err
}

// APIsLinkedTo returns the APIs that have this name in succeeds, or as their earlier version.
func (b *Batch) APIsLinkedTo(tenant, name string) (apis []*API) {
	for _, s := range must(listSuccessions(b.w.Scan, tenant)) {
		if s.named == name || s.earlier == name {
			apis = append(apis, b.API(tenant, s.later))
		}
	}
	return apis
}
