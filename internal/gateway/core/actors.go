package core

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/internal/verify"
)

// actor is one level of an act claim (RFC 8693 §4.1). Act holds the previous actor.
type actor struct {
	Issuer   string `json:"iss"`
	Subject  string `json:"sub"`
	ClientID string `json:"client_id"`
	Act      *actor `json:"act"`
}

// actorsOfJWT returns Identity.Actors for a JWT of the cluster. It does not allocate if there is no act claim.
func actorsOfJWT(c *verify.Claims) string {
	if !c.More || !strings.Contains(c.Raw, `"act":`) {
		return ""
	}
	var payload struct {
		Act json.RawMessage `json:"act"`
	}
	if json.Unmarshal([]byte(c.Raw), &payload) != nil {
		return ""
	}
	return formatActors(payload.Act)
}

// formatActors converts an act claim to Identity.Actors. It returns "" for a missing or malformed claim.
func formatActors(claim []byte) string {
	if len(claim) == 0 {
		return ""
	}
	var first *actor
	if json.Unmarshal(claim, &first) != nil {
		return ""
	}
	var out []byte
	for a := first; a != nil; a = a.Act {
		if a != first {
			out = append(out, ' ')
		}
		if a.Issuer != "" { // another issuer must not be able to name one of the tenant's agents
			out = append(appendEscaped(out, a.Issuer), '|')
		}
		if a.Subject == "" {
			a.Subject = a.ClientID
		}
		out = appendEscaped(out, a.Subject)
	}
	return string(out)
}

func appendEscaped(dst []byte, name string) []byte {
	for _, b := range []byte(name) {
		if b <= ' ' || b > '~' || b == '%' || b == '|' {
			dst = fmt.Appendf(dst, "%%%02X", b)
		} else {
			dst = append(dst, b)
		}
	}
	return dst
}
