package adminapi

import (
	"cmp"
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// passwordSettings returns the setters for a tenant's password policy and lockout fields.
func passwordSettings() map[string]setter {
	return map[string]setter{
		"password_min_length": passwordSetter(func(p *state.PasswordPolicy, n uint32) { p.MinLength = n }),
		"password_max_length": passwordSetter(func(p *state.PasswordPolicy, n uint32) { p.MaxLength = n }),
		"password_refused":    passwordSetter(func(p *state.PasswordPolicy, words []string) { p.Refused = words }),
		"lockout_failures":    passwordSetter(func(p *state.PasswordPolicy, n uint32) { p.Failures = n }),
		"lockout_window":      lockoutDurationSetter(func(p *state.PasswordPolicy, n int64) { p.Window = n }),
		"lockout_time":        lockoutDurationSetter(func(p *state.PasswordPolicy, n int64) { p.Lock = n }),
	}
}

// passwordSetter returns a setter for a password policy field of type T. null selects the default. It rejects
// fractions, and also 0, which the stored record would treat as unset.
func passwordSetter[T uint32 | []string](put func(*state.PasswordPolicy, T)) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		var v T
		if raw != nil && json.Unmarshal(raw, &v) != nil || string(raw) == "0" {
			return invalidField(field, "the value has the wrong type or is out of range; see the API reference")
		}
		return updatePolicy(s, func(p *state.PasswordPolicy) { put(p, v) })
	}
}

func lockoutDurationSetter(put func(*state.PasswordPolicy, int64)) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		var span int64
		if err := durationSetter(func(_ *state.TenantSettings, n *int64) { span = valueOrZero(n) }, 1)(s, field, raw); err != nil {
			return err
		}
		return updatePolicy(s, func(p *state.PasswordPolicy) { put(p, span) })
	}
}

func updatePolicy(s *state.TenantSettings, put func(*state.PasswordPolicy)) error {
	s.Passwords = cmp.Or(s.Passwords, &state.PasswordPolicy{})
	put(s.Passwords)
	return nil
}

// passwordLine is the JSON form of a tenant's password policy. Omitted fields have their defaults.
type passwordLine struct {
	MinLength uint32   `json:"password_min_length,omitempty"`
	MaxLength uint32   `json:"password_max_length,omitempty"`
	Refused   []string `json:"password_refused,omitempty"`
	Failures  uint32   `json:"lockout_failures,omitempty"`
	Window    int64    `json:"lockout_window,omitempty"`
	Lock      int64    `json:"lockout_time,omitempty"`
}

func passwordsOf(p *state.PasswordPolicy) passwordLine {
	return passwordLine{p.GetMinLength(), p.GetMaxLength(), p.GetRefused(), p.GetFailures(), p.GetWindow(), p.GetLock()}
}

// checkPasswords validates the whole password policy after a patch has been applied.
func checkPasswords(s *state.TenantSettings) error {
	if s.GetPasswords() == nil {
		return nil
	}
	return identity.FoldPolicy(s.Passwords)
}
