package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
)

// A plan reads a kind of which the files have many objects from its list, and not one by one. Whatever the list lacks is still
// looked for singly, and so is each object before it is changed.

const (
	// leastListed is the number of objects from which a list saves time.
	leastListed = 20
	// listedForEach limits how many objects are listed for each one in the files, since a tenant may have far more.
	listedForEach = 5
)

// listedKinds come in numbers, and their lists show all that a file can say. That of the APIs lacks their documents.
var listedKinds = []string{kindRole, kindGroup, kindScope, kindApplication, kindPlan, kindClient, kindSubscription}

// collectionOf names the objects of one kind in one tenant.
type collectionOf struct {
	kind   *kind
	tenant string
}

// listing holds the beginning of a list, or all of it.
type listing struct {
	byKey   map[string]object   // see keyInList
	ofAPI   map[string][]object // subscriptions, in the order of the list
	isWhole bool
}

// keyInList returns the name of an object, but the ID of an application, and for a subscription a name with that ID.
func (k *kind) keyInList(raw object) string {
	switch k.name {
	case kindApplication:
		return textOf(raw, "id")
	case kindSubscription:
		return nameSubscription(raw)
	}
	return textOf(raw, k.key)
}

// readLists fills the cluster's listings.
func (p *Plan) readLists(ctx context.Context, f *Folder) error {
	counts := map[collectionOf]int{}
	var wanted []collectionOf
	for _, d := range f.documents {
		of := collectionOf{d.kind, d.tenant}
		if counts[of]++; counts[of] == leastListed && !p.newTenants[d.tenant] && slices.Contains(listedKinds, d.kind.name) {
			wanted = append(wanted, of)
		}
	}

	found := make([]*listing, len(wanted))
	err := runTogether(len(wanted), nil, func(i int) (err error) {
		found[i], err = p.cluster.readListing(ctx, wanted[i], counts[wanted[i]]*listedForEach)
		return ignoreStatus(err, http.StatusForbidden, http.StatusNotFound) // the caller may still read some of them
	}, nil)

	p.cluster.listings = map[collectionOf]*listing{}
	for i, of := range wanted {
		p.cluster.listings[of] = found[i]
	}
	return err
}

func (c *cluster) readListing(ctx context.Context, of collectionOf, most int) (*listing, error) {
	path := of.kind.collectionPath(of.tenant)
	if of.kind.name == kindSubscription {
		path += longPages
	}
	all, isWhole, err := listUpTo[object](ctx, c, path, most)
	if err != nil {
		return nil, err
	}

	l := &listing{byKey: make(map[string]object, len(all)), ofAPI: map[string][]object{}, isWhole: isWhole}
	for _, raw := range all {
		if of.kind.name == kindSubscription {
			l.ofAPI[textOf(raw, "api")] = append(l.ofAPI[textOf(raw, "api")], raw)
			if raw["application"] == nil && raw["key_manager"] == nil { // that is deleted, and a file would mean the built-in one
				continue
			}
		}
		l.byKey[of.kind.keyInList(raw)] = raw
	}
	return l, nil
}

// readListed returns an object from its listing, or nil if that lacks it.
func (c *cluster) readListed(ctx context.Context, t target) (*stored, error) {
	l := c.listings[collectionOf{t.kind, t.tenant}]
	if l == nil {
		return nil, nil
	}

	key, err := t.name, error(nil)
	switch t.kind.name {
	case kindApplication:
		key, err = c.findApplication(ctx, t.tenant, t.name)
	case kindSubscription:
		var members object
		members, err = c.resolveSubscriber(ctx, t)
		key = nameSubscription(members)
	}
	raw := l.byKey[key]
	if raw == nil || err != nil {
		return nil, err
	}

	found, err := c.toStored(ctx, t, raw)
	if found == nil {
		return nil, err
	}
	found.path = t.kind.collectionPath(t.tenant) + "/" + encodeName(cmp.Or(found.id, key))
	if generation, ok := raw["generation"].(json.Number); ok {
		found.etag = strconv.Quote(generation.String())
	}
	return found, err
}
