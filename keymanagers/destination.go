package keymanagers

import (
	"encoding/json"
	"errors"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

func (r *Registry) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: r.cfg.Seal, Opener: r.cfg.Open}
}

// OriginsOf returns the origins of m's URLs, each with the CAs of m's own that vouch for it. Stored client secrets may
// be sent only there. Paths are left out, so that changing a URL's path does not make the secrets unusable.
func (r *Registry) OriginsOf(m *state.KeyManager) (to destination.Set) {
	for _, at := range r.destinationOf(m) {
		origin := destination.OriginOf(at)
		if len(m.GetTls().GetCaCertificates()) == 0 {
			to = append(to, origin)
			continue
		}
		for _, authority := range servertls.Authorities(m.GetTls()) {
			to = append(to, origin+" "+authority)
		}
	}
	return to
}

// destinationOf lists the URLs that may receive a key manager's connection secrets. The URLs
// include paths, because one host can serve several owners. The built-in key manager has none.
func (r *Registry) destinationOf(m *state.KeyManager) destination.Set {
	to := destination.Set{}
	if m == nil || m.GetName() == match.Resident {
		return to
	}

	e := m.GetEndpoints()
	urls := []string{
		m.GetIssuer(), m.GetWellKnownUrl(), e.GetToken(), e.GetIntrospect(), e.GetRevoke(), e.GetUserinfo(), e.GetRegister(), e.GetScopes(),
	}
	for _, at := range urls {
		u, err := url.Parse(at)
		if err != nil || u.Host != "" { // a connector might find a host even in an invalid URL
			to = append(to, destination.NormalizeURL(at))
		}
	}

	vendor, _ := r.Vendor(m.GetType())
	for _, f := range vendor.Connection {
		mayHoldURL := f.Kind == KindURL ||
			vendor.Foreign && f.Kind != KindFlag && f.Kind != KindNumber
		if f.Secret || !mayHoldURL {
			continue
		}

		values := slices.DeleteFunc(slices.Clone(SettingOf(m, f.Name).GetValues()), func(value string) bool { return value == "" })
		if len(values) == 0 {
			values = f.Default
		}
		for _, value := range values {
			to = append(to, destination.NormalizeURL(value))
		}
	}
	return to
}

// secretDestination adds to destinationOf the CAs that vouch for those URLs.
func (r *Registry) secretDestination(m *state.KeyManager) destination.Set {
	return append(r.destinationOf(m), servertls.Authorities(m.GetTls())...)
}

// sealLabel returns the encryption label that ties a secret setting to its tenant, key manager and field.
func sealLabel(m *state.KeyManager, field string) string {
	return "key manager\x00" + m.GetTenant() + "\x00" + m.GetName() + "\x00" + field
}

// OpenSetting decrypts s, a secret connection setting of key manager m. It fails if m now has URLs that the secret
// was not stored for, so that the secret cannot be sent to another server.
func (r *Registry) OpenSetting(v *state.View, m *state.KeyManager, s *state.ConnectorSetting) ([]string, error) {
	plain, err := r.boundSecrets().Open(v, sealLabel(m, s.GetName()), r.secretDestination(m), string(s.GetSealed()))
	return settingValues(s.GetName(), plain, err)
}

// carryOverSecret decrypts a stored secret setting for reuse when a key manager is updated from old to m. It
// fails if the update adds a URL, so that the secret cannot be sent to a new server.
func (r *Registry) carryOverSecret(v *state.View, old, m *state.KeyManager, s *state.ConnectorSetting) ([]string, error) {
	to := r.secretDestination(m)
	if !to.IsSubsetOf(r.secretDestination(old)) {
		return settingValues(s.GetName(), nil, destination.ErrMoved)
	}
	plain, err := r.boundSecrets().Open(v, sealLabel(m, s.GetName()), to, string(s.GetSealed()))
	return settingValues(s.GetName(), plain, err)
}

func settingValues(name string, plain []byte, err error) (values []string, _ error) {
	if errors.Is(err, destination.ErrMoved) {
		return nil, validation.Errorf("connection."+name, "the key manager has another address or CA now: send this secret again, because the stored one is only for the old address")
	}
	if err != nil || json.Unmarshal(plain, &values) != nil {
		return nil, validation.Errorf("connection."+name, "it can't be opened with the keys of this cluster; give it again")
	}
	return values, nil
}

// SealSetting encrypts the values of a secret field, so that they open only while m has its present addresses.
func (r *Registry) SealSetting(v *state.View, m *state.KeyManager, field string, values []string) ([]byte, error) {
	plain, err := json.Marshal(values)
	if err != nil {
		return nil, err
	}
	sealed, err := r.boundSecrets().Seal(v, sealLabel(m, field), r.secretDestination(m), plain)
	return []byte(sealed), err
}

// sealUnlessKept returns the stored form of a secret that stays as it is, for the same servers, so that the record shows no change.
// It seals any other. old may be nil.
func (r *Registry) sealUnlessKept(v *state.View, old, m *state.KeyManager, field string, values []string) ([]byte, error) {
	stored := SettingOf(old, field)
	if stored == nil || !r.secretDestination(old).IsSubsetOf(r.secretDestination(m)) {
		return r.SealSetting(v, m, field, values)
	}

	if kept, err := r.OpenSetting(v, m, stored); err == nil && slices.Equal(kept, values) {
		return stored.GetSealed(), nil
	}
	return r.SealSetting(v, m, field, values)
}
