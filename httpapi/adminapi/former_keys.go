package adminapi

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// maxFormerKeys limits the signatures that are tried for one token.
	maxFormerKeys = 10
	// maxSwitchOver limits how long all of a tenant's revocations stay in memory.
	maxSwitchOver = 2 * 366 * 24 * time.Hour
)

// setFormerKeys reads a JWK set, or a text with a JWK set or PEM.
func setFormerKeys(s *state.TenantSettings, field string, raw json.RawMessage) error {
	if s.FormerKeys = nil; raw == nil {
		return nil
	}
	text, isText := access.DecodeString(raw)
	if !isText {
		text = string(raw)
	}
	keys, err := readPublicKeys(text)
	if err != nil {
		return invalidField(field, "give the former server's JWK set, or its certificates as PEM: %v", err)
	}
	if len(keys) > maxFormerKeys {
		return invalidField(field, "at most %d keys; leave out those that sign no access tokens", maxFormerKeys)
	}
	s.FormerKeys = verify.AppendJWKS(nil, keys)
	return nil
}

func readPublicKeys(text string) (keys []verify.Key, err error) {
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		set, err := verify.ImportJWKS([]byte(text))
		return set.Keys, err
	}

	all, err := verify.ParsePEM(text)
	for _, der := range all {
		key, err := verify.KeyOf(der)
		if err != nil {
			return nil, err
		}
		if err := key.Check(); err != nil {
			return nil, err
		}
		keys = append(keys, key.Key)
	}
	return keys, err
}

// setFormerKeysUntil reads Unix seconds, a time of RFC 3339, or a date, which means its start in UTC.
func (r *request) setFormerKeysUntil(s *state.TenantSettings, field string, raw json.RawMessage) error {
	var until int64
	if text, isText := access.DecodeString(raw); isText {
		for _, layout := range []string{time.RFC3339, time.DateOnly} {
			if at, err := time.Parse(layout, text); err == nil {
				until = at.Unix()
			}
		}
	} else {
		_ = json.Unmarshal(raw, &until) // anything else stays 0
	}

	ahead := r.now().Unix() < until && until <= r.now().Add(maxSwitchOver).Unix()
	unchanged := until != 0 && until == s.GetFormerKeysUntil()
	if raw != nil && !ahead && !unchanged {
		example := r.now().AddDate(0, 1, 0).UTC().Truncate(time.Hour).Format(time.RFC3339)
		return invalidField(field, "give a time within the next two years, or remove former_keys to end it now; "+
			"the option %s takes a time such as %s or seconds since 1970", field, example)
	}
	s.FormerKeysUntil = until
	return nil
}

// checkFormerKeys requires both settings or neither. A patch that removes the keys removes the date too.
func checkFormerKeys(s *state.TenantSettings, patch map[string]json.RawMessage) error {
	switch hasKeys, hasDate := len(s.GetFormerKeys()) > 0, s.GetFormerKeysUntil() != 0; {
	case hasKeys && !hasDate:
		return invalidField("former_keys_until", "say until when former_keys count: when the former server's last token expires")
	case !hasKeys && patch["former_keys"] != nil:
		s.FormerKeysUntil = 0
	case !hasKeys && hasDate:
		return invalidField("former_keys", "give the former server's public keys along with former_keys_until")
	}
	return nil
}
