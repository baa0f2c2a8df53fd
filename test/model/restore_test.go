package model

import (
	"maps"
	"slices"
)

// This file is the model of a restore. Like model_test.go, it must import nothing of the server.

// A backup holds a copy of each object.
type backup struct {
	users        map[*user]user
	applications map[*application]application
	clients      map[*client]client
	managers     map[*manager]manager
	apis         map[*api]api
	credentials  map[*credential]credential
}

func copiesOf[T any](all []*T) map[*T]T {
	copies := map[*T]T{}
	for _, x := range all {
		copies[x] = *x
	}
	return copies
}

func (m *model) save() backup {
	b := backup{
		copiesOf(m.users), copiesOf(m.applications), copiesOf(m.clients), copiesOf(m.managers), copiesOf(m.apis), copiesOf(m.credentials),
	}
	for _, u := range m.users {
		u.disabledBy = maps.Clone(u.disabledBy)
	}
	return b
}

// restore makes the state the backup's, but for the closed list, and ends all sessions and tokens of Keyraft.
func (m *model) restore(b backup, exact bool) {
	for _, c := range m.credentials {
		old, isOlder := b.credentials[c]
		switch {
		case c.kind == foreignToken, c.kind == apiKey && (isOlder || !exact):
		case c.kind != password && c.kind != clientSecret, exact && !isOlder:
			c.endedWith = "the restore"
		case exact:
			c.endedWith = old.endedWith
			c.goodUntil = old.goodUntil // a later rotation has given a secret an end
			c.goneAt = old.goneAt
		}
	}

	for _, u := range m.users {
		m.restoreUser(u, b, exact)
	}

	for _, a := range m.applications {
		if _, isOlder := b.applications[a]; !isOlder { // if a block keeps it, it has no keys and plays no further part
			m.end(keysOf(a))
			a.deleted = true
		}
	}

	for _, c := range m.clients {
		old, isOlder := b.clients[c]
		c.deleted = c.deleted || !isOlder
		c.disabled = old.disabled || c.disabled && !exact
		if exact && isOlder {
			c.secrets = slices.Clone(old.secrets)
		}
	}

	for _, k := range m.managers {
		k.disabled = b.managers[k].disabled || k.disabled && !exact
	}

	for _, a := range m.apis {
		blocks := where(a.subscriptions, func(s *subscription) bool { return s.state == blocked && !exact })
		*a = b.apis[a]
		for _, block := range blocks {
			m.setSubscription(a, *block)
		}
	}
}

func (m *model) restoreUser(u *user, b backup, exact bool) {
	old, isOlder := b.users[u]
	switch {
	case !isOlder:
		u.deleted = u.deleted || exact || len(u.disabledBy) == 0
	case exact:
		*u = old
	default:
		u.deleted = old.deleted
		u.isPayer = u.isPayer && old.isPayer
		maps.Copy(u.disabledBy, old.disabledBy)
		if u.group != old.group {
			u.group = nil
		}
	}
}
