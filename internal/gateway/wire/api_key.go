package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"

	"github.com/keyraft/keyraft/internal/match"
)

// KindAPIKeyHash is the event kind that carries the hash and the current rules of an API key. Event.Data holds
// a match.APIKey, or null if the key is gone. A revocation of the kind apikey ends the key. Gateways request
// this kind with ParamAlso, together with KindManager and KindAPI.
const KindAPIKeyHash = "apikey_hash"

// ParseAPIKey parses the data of an event of the kind KindAPIKeyHash. Unlike the other parsers, it rejects
// unknown fields, because such a field may restrict the key.
func ParseAPIKey(e *Event) (*match.APIKey, error) {
	k := new(match.APIKey)
	d := json.NewDecoder(bytes.NewReader(e.Data))
	d.DisallowUnknownFields()
	if d.Decode(k) != nil {
		return nil, invalidError("the API key is not well-formed, or has a field that is not known here")
	}
	if len(k.Hash) != 2*sha256.Size || k.Tenant == "" || k.Application == "" || k.Hash.ID() != e.Target || k.Tenant != e.Tenant {
		return nil, invalidError("the API key does not match its event")
	}
	return k, nil
}
