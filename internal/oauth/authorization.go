package oauth

import "bytes"

// AuthenticatesClient reports whether an Authorization header tries to authenticate a client. An access token does
// not (RFC 6749 §2.3), and some programs leave their old one on the request that renews it.
func AuthenticatesClient(header []byte) bool {
	scheme, _, _ := bytes.Cut(header, []byte(" "))
	return len(header) > 0 && !bytes.EqualFold(scheme, []byte("Bearer")) && !bytes.EqualFold(scheme, []byte("DPoP"))
}
