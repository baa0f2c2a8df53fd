package wire

import "strconv"

// Error codes with which a node rejects a poll.
const (
	Ahead     = "ahead"      // 409: since is above the head
	Behind    = "behind"     // 409: this node is behind the gateway; use another node
	Epoch     = "epoch"      // 409: the epochs differ; load the snapshot
	Diverged  = "diverged"   // 409: the cluster has lost events that the gateway knows; keep them and load the snapshot
	SignedOff = "signed_off" // 409: this start of the process has ended; it must accept no token
	Compacted = "compacted"  // 410: events after since were dropped; load the snapshot
)

// Refusal is the RFC 9457 body (status 409 or 410) with which a node rejects a gateway's poll for events.
// Epoch counts the cluster's restores from backup, and Head is the node's latest event number.
type Refusal struct {
	Status      int
	Code        string
	Detail      string
	Epoch, Head uint64
}

// AppendJSON appends the problem document; its media type is
// application/problem+json.
func (f *Refusal) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"type":"about:blank","status":`...)
	dst = strconv.AppendInt(dst, int64(f.Status), 10)
	dst = appendField(dst, "code", f.Code)
	dst = appendField(dst, "detail", f.Detail)
	dst = append(dst, `,"epoch":`...)
	dst = strconv.AppendUint(dst, f.Epoch, 10)
	dst = append(dst, `,"head":`...)
	dst = strconv.AppendUint(dst, f.Head, 10)
	return append(dst, '}')
}

// ParseRefusal parses a problem document. Only code is required. Status is not read, because the HTTP
// response carries it.
func ParseRefusal(data []byte) (*Refusal, error) {
	f := &Refusal{}
	document := object(fields{
		"code":   text(&f.Code, MaxName),
		"detail": text(&f.Detail, MaxText),
		"epoch":  scalar(&f.Epoch),
		"head":   scalar(&f.Head),
	}, "code")
	if err := decode(data, MaxRefusal, document); err != nil {
		return nil, err
	}
	return f, nil
}
