package tokens

import (
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// Login holds an access token's auth_time, acr and amr claims (RFC 9068 §2.2.1), its act claim (RFC 8693
// §4.1) and its authorization_details claim (RFC 9396 §9). Empty fields are omitted from the token.
type Login struct {
	AuthTime     int64 // seconds
	ACR          string
	AMR          []string
	Act, Details []byte // JSON
	MayAct       []byte // JSON (RFC 8693 §4.4); it is only read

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
	members, _ := verify.Members(payload) // this cluster signs no other syntax
	return readLogin(members)
}

// readLogin is loginOf for the members of a payload. Those that verify.Claims holds may be missing.
func readLogin(members []verify.Member) (l Login) {
	isWSO2 := slices.ContainsFunc(members, func(m verify.Member) bool { return m.Name == "aut" })
	var custom []Claim
	for _, m := range members {
		switch m.Name { // this cluster never uses other types for these claims
		case "auth_time":
			l.AuthTime, _ = strconv.ParseInt(m.Value, 10, 64)
		case "acr":
			l.ACR, _ = m.Text()
		case "amr":
			l.AMR, _ = m.Texts()
		case "act":
			l.Act = []byte(m.Value)
		case "may_act":
			l.MayAct = []byte(m.Value)
		case "authorization_details":
			l.Details = []byte(m.Value)
		case "userinfo_claims":
			l.userinfo, _ = m.Texts()
		case "outage":
			l.outage = m.Value == "true"
		default:
			fromRule := m.Name == "typ" || m.Name == "azp" && !isWSO2
			if fromRule || m.Name == "key_type" || !oauth.ReservedClaim(strings.ToLower(m.Name)) {
				custom = append(custom, Claim{m.Name, []byte(m.Value)})
			}
		}
	}

	slices.SortFunc(custom, func(a, b Claim) int { return strings.Compare(a.Name, b.Name) })
	l.custom = AppendObject(nil, custom)
	return l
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
