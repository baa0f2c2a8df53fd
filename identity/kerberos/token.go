package kerberos

import (
	"bytes"
	"slices"

	"github.com/keyraft/keyraft/identity/spnego"
)

// The token IDs that precede Kerberos messages in GSS-API (RFC 4121 §4.1).
var (
	requestID = []byte{1, 0}
	replyID   = []byte{2, 0}
)

var errNTLM = newRefusal("the client sent NTLM instead of Kerberos: it has no ticket for this service; check the host name that it uses and the service's SPN")

// unwrap returns the AP-REQ in a GSS-API token or an initial SPNEGO message.
func unwrap(token []byte) ([]byte, error) {
	if bytes.HasPrefix(token, []byte("NTLMSSP\x00")) {
		return nil, errNTLM
	}
	mechanism, payload := spnego.ReadToken(token)
	switch {
	case mechanism == nil:
		return nil, newRefusal("the token is neither SPNEGO nor Kerberos")
	case spnego.IsKerberos(mechanism):
		return cutRequestID(payload)
	case !mechanism.Equal(spnego.SPNEGO):
		return nil, newRefusal("the token uses another mechanism, %s", mechanism)
	}
	first, inner := spnego.ReadInit(token)
	mechanism, payload = spnego.ReadToken(inner)
	switch {
	case first != nil && !spnego.IsKerberos(first):
		return nil, errNTLM // the other mechanism that browsers offer
	case inner == nil:
		return nil, newRefusal("the SPNEGO message is malformed, or not the first one")
	case !spnego.IsKerberos(mechanism):
		return nil, newRefusal("the SPNEGO message announces Kerberos but contains no Kerberos token")
	}
	return cutRequestID(payload)
}

func cutRequestID(payload []byte) ([]byte, error) {
	message, ok := bytes.CutPrefix(payload, requestID)
	if !ok {
		return nil, newRefusal("the Kerberos token is not an AP-REQ")
	}
	return message, nil
}

// wrapReply wraps an AP-REP as the client has wrapped the AP-REQ in token.
func wrapReply(reply, token []byte) ([]byte, error) {
	reply, err := spnego.WriteToken(spnego.Kerberos, slices.Concat(replyID, reply))
	if err != nil {
		return reply, err
	}
	if first, _ := spnego.ReadInit(token); first != nil {
		return spnego.WriteResponse(spnego.Completed, first, reply)
	}
	return reply, nil
}
