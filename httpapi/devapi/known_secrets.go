package devapi

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxLeavers limits the people and groups that knownSecrets names.
const maxLeavers = 20

// knownSecrets tells an application's team who has left it, and which secrets it should therefore replace.
type knownSecrets struct {
	Left    []leaver      `json:"left"` // the latest first
	Keys    []knownKey    `json:"keys"`
	APIKeys []knownAPIKey `json:"api_keys"`
}

// leaver is a user, or else a group.
type leaver struct {
	User     string `json:"user,omitempty"`
	Username string `json:"username,omitempty"` // "" once she is purged
	Group    string `json:"group,omitempty"`
	LeftAt   int64  `json:"left_at"` // seconds
}

type knownKey struct {
	ID          string `json:"id"`
	KeyManager  string `json:"key_manager"`
	KeyType     string `json:"key_type"`
	ConsumerKey string `json:"consumer_key"`
}

type knownAPIKey struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
}

// describeKnownSecrets returns nil if there are none, and for another tenant's application.
func (a *api) describeKnownSecrets(r *request, app *state.Application) (*knownSecrets, error) {
	if app.GetTenant() != r.developer.Tenant {
		return nil, nil
	}
	found, err := r.view.FindKnownSecrets(app, a.Callers.Now().UnixMilli())
	if found == nil {
		return nil, err
	}

	out := &knownSecrets{Keys: []knownKey{}, APIKeys: []knownAPIKey{}}
	for _, d := range found.Departures {
		l := leaver{User: d.GetUser(), LeftAt: d.GetLeftAt() / 1000}
		if l.User == "" {
			l.Group = d.GetGroup()
		} else { // a failed read only leaves her name out
			user, err := r.view.User(app.GetTenant(), l.User)
			if err != nil {
				return nil, err
			}
			binned, err := r.view.BinEntry(app.GetTenant(), state.BinUser, l.User)
			if err != nil {
				return nil, err
			}
			l.Username = cmp.Or(user.GetUsername(), binned.GetName())
		}
		isSame := func(other leaver) bool { return other.User == l.User && other.Group == l.Group }
		if len(out.Left) < maxLeavers && !slices.ContainsFunc(out.Left, isSame) {
			out.Left = append(out.Left, l)
		}
	}

	for _, k := range found.Keys {
		key := knownKey{ID: k.GetId(), KeyManager: k.GetKeyManager(), KeyType: k.GetKeyType(), ConsumerKey: k.GetConsumerKey()}
		out.Keys = append(out.Keys, key)
	}
	for _, k := range found.APIKeys {
		out.APIKeys = append(out.APIKeys, knownAPIKey{ID: k.GetId(), Name: k.GetName()})
	}
	return out, nil
}
