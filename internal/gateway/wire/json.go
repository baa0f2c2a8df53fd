package wire

import (
	"bytes"
	"encoding/json"
	"io"
	"iter"
	"strconv"
)

// AppendJSON appends this batch of events to dst as a JSON object with the fields "epoch", "head",
// "truncated" and "items". d must be valid according to Delta.Check.
func (d *Delta) AppendJSON(dst []byte) []byte {
	dst = append(dst, `{"epoch":`...)
	dst = strconv.AppendUint(dst, d.Epoch, 10)
	dst = append(dst, `,"head":`...)
	dst = strconv.AppendUint(dst, d.Head, 10)
	dst = append(dst, `,"truncated":`...)
	dst = strconv.AppendBool(dst, d.Truncated)
	if d.Cluster != "" {
		dst = appendField(dst, "cluster", d.Cluster)
	}
	if d.Hash != "" {
		dst = appendField(dst, "hash", d.Hash)
	}
	dst = append(dst, `,"items":[`...)
	for i := range d.Items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = d.Items[i].appendJSON(dst)
	}
	return append(dst, `]}`...)
}

// WriteJSON writes d as AppendJSON does, but with the given events, which may be too many to hold in memory.
func (d *Delta) WriteJSON(to io.Writer, events iter.Seq2[Event, error]) error {
	const end, chunk = `]}`, 32 << 10
	empty := *d
	empty.Items = nil
	text, separator := bytes.TrimSuffix(empty.AppendJSON(nil), []byte(end)), ""
	for e, err := range events {
		if err != nil {
			return err
		}
		if text, separator = e.appendJSON(append(text, separator...)), ","; len(text) >= chunk {
			if _, err := to.Write(text); err != nil {
				return err
			}
			text = text[:0]
		}
	}
	_, err := to.Write(append(text, end...))
	return err
}

func (e *Event) appendJSON(dst []byte) []byte {
	dst = append(dst, `{"seq":`...)
	dst = strconv.AppendUint(dst, e.Seq, 10)
	dst = appendField(dst, "tenant", e.Tenant)
	dst = appendField(dst, "issuer", e.Issuer)
	dst = appendField(dst, "kind", e.Kind)
	dst = appendField(dst, "target", e.Target)
	dst = append(dst, `,"issued_before":`...)
	dst = strconv.AppendInt(dst, e.IssuedBefore, 10)
	dst = append(dst, `,"expires_at":`...)
	dst = strconv.AppendInt(dst, e.ExpiresAt, 10)
	if len(e.Data) > 0 {
		dst = append(dst, `,"data":`...)
		dst = append(dst, e.Data...)
	}
	return append(dst, '}')
}

func appendField(dst []byte, name, value string) []byte {
	dst = append(dst, ',', '"')
	dst = append(dst, name...)
	dst = append(dst, '"', ':')
	return appendString(dst, value)
}

// appendString appends s as a JSON string, with a fast path for plain ASCII.
func appendString(dst []byte, s string) []byte {
	for i := range len(s) {
		if !isPlain(s[i]) {
			quoted, err := json.Marshal(s)
			if err != nil { // a string always marshals
				panic("wire: " + err.Error())
			}
			return append(dst, quoted...)
		}
	}
	dst = append(dst, '"')
	dst = append(dst, s...)
	return append(dst, '"')
}

// isPlain reports whether c is ASCII that needs no escape in JSON or HTML.
func isPlain(c byte) bool {
	switch c {
	case '"', '\\', '<', '>', '&':
		return false
	}
	return ' ' <= c && c <= '~'
}

// ParseJSON parses and validates a JSON poll response, which holds a batch of events.
func ParseJSON(data []byte) (*Delta, error) {
	d := &Delta{}
	document := object(fields{
		"epoch":     scalar(&d.Epoch),
		"head":      scalar(&d.Head),
		"truncated": scalar(&d.Truncated),
		"cluster":   text(&d.Cluster, MaxName),
		"hash":      text(&d.Hash, MaxName),
		"items":     list(&d.Items, MaxItems, eventDecoder),
	}, "epoch", "head", "items")
	if err := decode(data, MaxDeltaBytes, document); err != nil {
		return nil, err
	}
	if err := d.Check(); err != nil {
		return nil, err
	}
	return d, nil
}

func eventDecoder(e *Event) decoder {
	return object(fields{
		"seq":           scalar(&e.Seq),
		"tenant":        text(&e.Tenant, MaxName),
		"issuer":        text(&e.Issuer, MaxText),
		"kind":          text(&e.Kind, MaxName),
		"target":        text(&e.Target, MaxText),
		"issued_before": scalar(&e.IssuedBefore),
		"expires_at":    scalar(&e.ExpiresAt),
		"data":          raw(&e.Data, MaxData),
	}, "seq", "kind", "target")
}
