package tokens

import (
	"crypto/md5"
	"encoding/hex"

	"github.com/keyraft/keyraft/fsm/state"
)

// appendWSO2 appends the WSO2-compatible claims aut, binding_type and binding_ref. ofClient is true if the
// token has no user. jkt and x5t are the thumbprints of its DPoP key or certificate, if any.
func appendWSO2(dst []byte, ofClient bool, jkt, x5t string) []byte {
	if ofClient {
		dst = append(dst, `,"aut":"APPLICATION"`...)
	} else {
		dst = append(dst, `,"aut":"APPLICATION_USER"`...)
	}
	kind, value := "DPoP", jkt
	if value == "" {
		kind, value = "certificate", x5t
	}
	if value == "" {
		return dst
	}
	// WSO2 resource servers expect MD5 here. Security does not depend on it, because cnf has the full
	// thumbprint.
	sum := md5.Sum([]byte(value))
	dst = appendString(append(dst, `,"binding_type":`...), kind)
	return appendString(append(dst, `,"binding_ref":`...), hex.EncodeToString(sum[:]))
}

// TokenOwner returns the name of the user whose token the client is about to revoke, for WSO2-compatible
// responses. The name is empty for a client's own token or a pairwise subject. ok is false if there is
// nothing to revoke. v should be linearizable.
func (r *Revoker) TokenOwner(v *state.View, client *state.Client, token string) (user string, ok bool, err error) {
	if !IsRefresh(token) {
		h, err := r.tokens.findToRevoke(v, client.GetTenant(), token)
		if err != nil || h == nil || h.tenant != client.GetTenant() || h.claims.ClientID != client.GetId() || !r.tokens.isActive(v, h) {
			return "", false, err
		}
		user, err = r.tokens.lookupUsername(v, h)
		return user, err == nil, err
	}

	f, err := r.FindFamily(v, client.GetTenant(), token)
	if err != nil || f == nil || f.GetAuthorization().GetClientId() != client.GetId() {
		return "", false, err
	}
	u, err := v.User(client.GetTenant(), f.GetAuthorization().GetSubject()) // a pairwise subject matches no user
	if err != nil {
		return "", false, err
	}
	return u.GetUsername(), true, nil
}
