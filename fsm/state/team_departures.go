package state

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/storage"
)

// TeamDepartureRetention is how many seconds a TeamDeparture stays in the store.
const TeamDepartureRetention = 30 * 86_400

// PutTeamDeparture writes d in place of an earlier departure of the same user or group from the same team, and schedules its expiry.
func (b *Batch) PutTeamDeparture(d *TeamDeparture) {
	team := HeldByGroup(d.GetGroup())
	if d.GetApplication() != "" {
		team = d.GetApplication()
	}
	key := storage.Key(tableTeamDepartures, d.GetTenant(), team, cmp.Or(d.GetUser(), HeldByGroup(d.GetGroup())))
	b.set(key, encode(d), nil)
	b.queueExpiry(d.GetExpiresAt(), key)
}

// KnownSecrets lists who has left an application's team, and the working secrets that are older than the last of these departures.
type KnownSecrets struct {
	Departures []*TeamDeparture // the latest first
	Keys       []*ApplicationKey
	APIKeys    []*APIKey
}

// FindKnownSecrets returns what former members of an application's team could know at the time now, in Unix milliseconds. It returns
// nil if that is nothing. It reads from disk.
//
// Secrets have no place in the order of the log, so one from the very millisecond of a departure counts as known.
func (v *View) FindKnownSecrets(app *Application, now int64) (*KnownSecrets, error) {
	departures, err := v.listTeamDepartures(app)
	if err != nil || len(departures) == 0 {
		return nil, err
	}

	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}
	apiKeys, err := v.APIKeysOf(app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}

	leftAt := departures[0].GetLeftAt()
	found := &KnownSecrets{
		Keys: slices.DeleteFunc(keys, func(k *ApplicationKey) bool { return !v.hasSecretFrom(k, leftAt, now) }),
		APIKeys: slices.DeleteFunc(apiKeys, func(k *APIKey) bool {
			return k.GetCreatedAt() > leftAt || k.GetExpiresAt() != 0 && k.GetExpiresAt() <= now/1000
		}),
		Departures: departures,
	}
	if len(found.Keys)+len(found.APIKeys) == 0 {
		return nil, nil
	}
	return found, nil
}

// hasSecretFrom reports whether a key's client has a secret at the time now that it had already at the time then.
func (v *View) hasSecretFrom(k *ApplicationKey, then, now int64) bool {
	if k.GetConsumerKey() == "" || k.GetCreatedAt() > then {
		return false
	}
	if k.GetKeyManagerId() != 0 {
		return k.GetSecretReplacedAt() <= then
	}
	client := v.Client(k.GetTenant(), k.GetConsumerKey())
	return slices.ContainsFunc(client.GetSecrets(), func(s *SecretHash) bool {
		return s.GetCreatedAt() <= then && (s.GetExpiresAt() == 0 || s.GetExpiresAt() > now)
	})
}

// listTeamDepartures returns the departures from an application and its groups, the latest first. It leaves out whoever is in the team
// again or still, and what happened before the application was created.
func (v *View) listTeamDepartures(app *Application) ([]*TeamDeparture, error) {
	all, err := scanRecords[TeamDeparture](v.db.Scan, tableTeamDepartures, app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}
	for _, group := range app.GetGroups() {
		found, err := scanRecords[TeamDeparture](v.db.Scan, tableTeamDepartures, app.GetTenant(), HeldByGroup(group))
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}

	var departures []*TeamDeparture
	for _, d := range all {
		if d.GetUser() == "" {
			if !slices.Contains(app.GetGroups(), d.GetGroup()) {
				departures = append(departures, d)
			}
			continue
		}

		user, err := v.User(app.GetTenant(), d.GetUser())
		if err != nil {
			return nil, err
		}
		member := v.IsActive(user) && app.BelongsTo(user.GetId(), user.GetGroups())
		if d.GetLeftAt() >= app.GetCreatedAt() && !member {
			departures = append(departures, d)
		}
	}

	slices.SortStableFunc(departures, func(a, b *TeamDeparture) int {
		return cmp.Or(cmp.Compare(b.GetLeftAt(), a.GetLeftAt()), cmp.Compare(b.GetGeneration(), a.GetGeneration()))
	})
	return departures, nil
}

// TeamDepartures returns the departures of all tenants. It reads from disk.
func (v *View) TeamDepartures() ([]*TeamDeparture, error) {
	return scanRecords[TeamDeparture](v.db.Scan, tableTeamDepartures)
}
