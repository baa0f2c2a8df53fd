package tokens

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Login holds an access token's auth_time, acr and amr claims (RFC 9068 §2.2.1), its act claim (RFC 8693
// §4.1) and its authorization_details claim (RFC 9396 §9). Empty fields are omitted from the token.
type Login struct {
	AuthTime     int64 // seconds
	ACR          string
	AMR          []string
	Act, Details []byte // JSON

	userinfo []string
	custom   []byte // custom claims as a JSON object
	outage   bool   // see Claims.Outage
}

// CustomClaims returns the custom claims as a JSON object, or nothing. The caller must not change it.
func (l *Login) CustomClaims() []byte { return l.custom }

// SetCustomClaims replaces the custom claims.
func (l *Login) SetCustomClaims(claims []Claim) { l.custom = AppendObject(nil, claims) }

// appendFields appends the non-empty claims as JSON fields, each preceded by a comma.
func (l *Login) appendFields(dst []byte) []byte {
	if l.AuthTime != 0 {
		dst = strconv.AppendInt(append(dst, `,"auth_time":`...), l.AuthTime, 10)
	}
	if l.ACR != "" {
		dst = appendString(append(dst, `,"acr":`...), l.ACR)
	}
	dst = appendList(dst, "amr", l.AMR)
	if len(l.Act) != 0 {
		dst = append(append(dst, `,"act":`...), l.Act...)
	}
	if len(l.Details) != 0 {
		dst = append(append(dst, `,"authorization_details":`...), l.Details...)
	}
	if l.outage {
		dst = append(dst, outageClaim...)
	}
	if len(l.custom) > len(`{}`) {
		dst = append(append(dst, ','), l.custom[1:len(l.custom)-1]...)
	}
	return dst
}

// loginOf extracts the authentication and delegation claims from a JWT payload that this cluster signed.
func loginOf(payload string) Login {
	var m struct {
		AuthTime int64           `json:"auth_time"`
		ACR      string          `json:"acr"`
		AMR      []string        `json:"amr"`
		Act      json.RawMessage `json:"act"`
		Details  json.RawMessage `json:"authorization_details"`
		Userinfo []string        `json:"userinfo_claims"`
		Outage   bool            `json:"outage"`
	}
	if json.Unmarshal([]byte(payload), &m) != nil {
		return Login{} // local tokens never use other types for these claims
	}
	return Login{m.AuthTime, m.ACR, m.AMR, m.Act, m.Details, m.Userinfo, customOf(payload), m.Outage}
}

// customOf returns the payload's custom claims as a JSON object sorted by name, or nil if there are
// none.
func customOf(payload string) []byte {
	var all map[string]json.RawMessage
	if json.Unmarshal([]byte(payload), &all) != nil {
		return nil
	}

	wso2 := all["aut"] != nil
	maps.DeleteFunc(all, func(name string, _ json.RawMessage) bool {
		fromRule := name == "typ" || name == "azp" && !wso2
		return !fromRule && name != "key_type" && oauth.ReservedClaim(strings.ToLower(name))
	})

	var members []Claim
	for _, name := range slices.Sorted(maps.Keys(all)) {
		members = append(members, Claim{name, all[name]})
	}
	return AppendObject(nil, members)
}

// appendConfirmation appends the cnf claim for a DPoP key (jkt) or certificate (x5t) thumbprint, if any.
func appendConfirmation(dst []byte, jkt, x5t string) []byte {
	if jkt == "" && x5t == "" {
		return dst
	}
	dst = append(dst, `,"cnf":{`...)
	if jkt != "" {
		dst = appendString(append(dst, `"jkt":`...), jkt)
	}
	if x5t != "" {
		if jkt != "" {
			dst = append(dst, ',')
		}
		dst = appendString(append(dst, `"x5t#S256":`...), x5t)
	}
	return append(dst, '}')
}
