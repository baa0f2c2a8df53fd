package identity

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/internal/strictjson"
)

// Limits for the "claims" request parameter.
const (
	MaxClaimsRequest   = 8 << 10 // bytes
	maxClaimsDepth     = 6
	maxRequestedClaims = 100 // claims per userinfo response or ID token
)

// RequestedClaim is a claim that a client requests by name (OpenID Connect Core §5.5.1).
type RequestedClaim struct {
	Name      string
	Essential bool
	Values    []json.RawMessage // acceptable values; empty accepts any
}

// ClaimsRequest is the parsed "claims" parameter (OpenID Connect Core §5.5). It requests claims for userinfo
// and the ID token beyond those of the scopes. Each list is sorted by name.
type ClaimsRequest struct{ Userinfo, IDToken []RequestedClaim }

var errClaims = errors.New("claims must be a JSON object of at most 8192 bytes, 6 levels and 100 claims, in which no name comes twice (OpenID Connect Core §5.5)")

// ParseClaimsRequest parses the "claims" parameter, which may be empty. It ignores unknown fields and rejects
// malformed input.
func ParseClaimsRequest(text []byte) (*ClaimsRequest, error) {
	r := &ClaimsRequest{}
	if len(text) == 0 {
		return r, nil
	}
	if len(text) > MaxClaimsRequest || !StrictJSON(text, maxClaimsDepth) {
		return nil, errClaims
	}
	var answers map[string]json.RawMessage // a map, because struct decoding ignores case
	if json.Unmarshal(text, &answers) != nil || answers == nil {
		return nil, errClaims
	}
	for name, target := range map[string]*[]RequestedClaim{"userinfo": &r.Userinfo, "id_token": &r.IDToken} {
		if answers[name] == nil || isNull(answers[name]) {
			continue
		}
		list, err := parseRequestedClaims(answers[name])
		if err != nil {
			return nil, err
		}
		*target = list
	}
	return r, nil
}

func parseRequestedClaims(text []byte) ([]RequestedClaim, error) {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil || len(members) > maxRequestedClaims {
		return nil, errClaims
	}

	list := make([]RequestedClaim, 0, len(members))
	for name, value := range members {
		claim := RequestedClaim{Name: name}
		if name == "" || len(name) > maxText {
			return nil, errClaims
		}
		if !isNull(value) {
			var options map[string]json.RawMessage
			if json.Unmarshal(value, &options) != nil {
				return nil, errClaims
			}
			if v := options["essential"]; v != nil && json.Unmarshal(v, &claim.Essential) != nil {
				return nil, errClaims
			}
			if v := options["values"]; v != nil && json.Unmarshal(v, &claim.Values) != nil {
				return nil, errClaims
			}
			if v := options["value"]; v != nil {
				claim.Values = append(claim.Values, v)
			}
		}
		list = append(list, claim)
	}

	slices.SortFunc(list, func(a, b RequestedClaim) int { return bytes.Compare([]byte(a.Name), []byte(b.Name)) })
	return list, nil
}

func isNull(text []byte) bool { return string(bytes.TrimSpace(text)) == "null" }

// StringValues returns the distinct string values requested for a claim, in the ID token or userinfo.
func (r *ClaimsRequest) StringValues(name string) []string {
	var out []string
	for _, a := range append(slices.Clone(r.IDToken), r.Userinfo...) {
		if a.Name != name {
			continue
		}
		for _, v := range a.Values {
			var text string
			if json.Unmarshal(v, &text) == nil && !slices.Contains(out, text) {
				out = append(out, text)
			}
		}
	}
	return out
}

// acceptsValue reports whether value is among the requested values, or no particular value was requested.
func (a *RequestedClaim) acceptsValue(value []byte) bool {
	return len(a.Values) == 0 || slices.ContainsFunc(a.Values, func(v json.RawMessage) bool { return sameJSON(v, value) })
}

func sameJSON(a, b []byte) bool {
	var x, y bytes.Buffer
	return json.Compact(&x, a) == nil && json.Compact(&y, b) == nil && bytes.Equal(x.Bytes(), y.Bytes())
}

// StrictJSON reports whether text is a single UTF-8 JSON value nested at most depth levels. Each object must
// have unique keys, and may have about 100 keys at most.
func StrictJSON(text []byte, depth int) bool {
	limitKeys := func(d *jsontext.Decoder, _ jsontext.Token) string {
		if container, tokens := d.StackIndex(d.StackDepth()); container == '{' && tokens > 2*(maxRequestedClaims+1) {
			return "an object has too many keys"
		}
		return ""
	}
	return strictjson.FindFault(text, depth, limitKeys, jsontext.AllowInvalidUTF8(true)) == nil // the option admits lone surrogates
}
