package state

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Opaque tokens are encoded and decoded by hand, because there are thousands per second. The protobuf library
// takes three times as long and allocates per field. Tests compare both implementations against the schema in
// tokens.proto.

// Protobuf field numbers of OpaqueToken.
const (
	opaqueTenant protowire.Number = iota + 1
	opaqueID
	opaqueClientID
	opaqueSubject
	opaqueScope
	opaqueAudience
	opaqueIssuedAt
	opaqueExpiresAt
	opaqueEpoch
	opaqueHead
	opaqueGrant
	opaqueRoot
	opaqueApplication
	opaqueJkt
	opaqueProposal
	opaqueIssuer
	opaqueX5T
	opaqueAuthTime
	opaqueAcr
	opaqueAmr
	opaqueAct
	opaqueDetails
	opaqueUser
	opaqueUserinfoClaims
	opaqueClaims
	opaqueRootClient
	opaqueDerivedFrom
)

// wireWriter appends protobuf fields to a buffer. Callers write them in field number order.
type wireWriter struct {
	out []byte
	bad bool // a string is not UTF-8
}

func (w *wireWriter) writeString(n protowire.Number, s string) {
	if s != "" {
		w.writeElement(n, s)
	}
}

func (w *wireWriter) writeElement(n protowire.Number, s string) {
	w.bad = w.bad || !utf8.ValidString(s)
	w.out = protowire.AppendString(protowire.AppendTag(w.out, n, protowire.BytesType), s)
}

func (w *wireWriter) bytes(n protowire.Number, v []byte) {
	if len(v) != 0 {
		w.out = protowire.AppendBytes(protowire.AppendTag(w.out, n, protowire.BytesType), v)
	}
}

func (w *wireWriter) writeVarint(n protowire.Number, v uint64) {
	if v != 0 {
		w.out = protowire.AppendVarint(protowire.AppendTag(w.out, n, protowire.VarintType), v)
	}
}

// AppendOpaque appends the protobuf encoding of t to dst. It returns false if t has unknown fields or invalid
// UTF-8. The caller must then use proto.Marshal.
func AppendOpaque(dst []byte, t *OpaqueToken) ([]byte, bool) {
	w := wireWriter{out: dst}
	w.writeString(opaqueTenant, t.Tenant)
	w.writeString(opaqueID, t.Id)
	w.writeString(opaqueClientID, t.ClientId)
	w.writeString(opaqueSubject, t.Subject)
	w.writeString(opaqueScope, t.Scope)
	for _, a := range t.Audience {
		w.writeElement(opaqueAudience, a)
	}
	w.writeVarint(opaqueIssuedAt, uint64(t.IssuedAt))
	w.writeVarint(opaqueExpiresAt, uint64(t.ExpiresAt))
	w.writeVarint(opaqueEpoch, t.Epoch)
	w.writeVarint(opaqueHead, t.Head)
	w.writeString(opaqueGrant, t.Grant)
	w.writeString(opaqueRoot, t.Root)
	w.writeString(opaqueApplication, t.Application)
	w.writeString(opaqueJkt, t.Jkt)
	w.bytes(opaqueProposal, t.Proposal)
	w.writeString(opaqueIssuer, t.Issuer)
	w.writeString(opaqueX5T, t.X5T)
	w.writeVarint(opaqueAuthTime, uint64(t.AuthTime))
	w.writeString(opaqueAcr, t.Acr)
	for _, a := range t.Amr {
		w.writeElement(opaqueAmr, a)
	}
	w.bytes(opaqueAct, t.Act)
	w.bytes(opaqueDetails, t.Details)
	w.writeString(opaqueUser, t.User)
	for _, c := range t.UserinfoClaims {
		w.writeElement(opaqueUserinfoClaims, c)
	}
	w.bytes(opaqueClaims, t.Claims)
	w.writeString(opaqueRootClient, t.RootClient)
	for _, source := range t.DerivedFrom {
		w.writeElement(opaqueDerivedFrom, source)
	}
	return w.out, !w.bad && len(t.unknownFields) == 0
}

// ParseOpaque decodes raw into the empty token t. Byte fields point into raw, and strings share one
// allocation. It returns false for malformed data, unknown fields or invalid UTF-8. The caller must then
// discard t and use proto.Unmarshal.
func ParseOpaque(raw []byte, t *OpaqueToken) bool {
	all := string(raw)
	for at := 0; at < len(raw); {
		number, wire, n := protowire.ConsumeTag(raw[at:])
		if n < 0 {
			return false
		}
		at += n

		switch wire {
		case protowire.VarintType:
			v, n := protowire.ConsumeVarint(raw[at:])
			if n < 0 || !t.setNumber(number, v) {
				return false
			}
			at += n
		case protowire.BytesType:
			v, n := protowire.ConsumeBytes(raw[at:])
			if n < 0 {
				return false
			}
			at += n
			if !t.setBytes(number, v[:len(v):len(v)]) && !t.setText(number, all[at-len(v):at]) {
				return false
			}
		default:
			return false
		}
	}
	return true
}

func (t *OpaqueToken) setNumber(n protowire.Number, v uint64) bool {
	switch n {
	case opaqueIssuedAt:
		t.IssuedAt = int64(v)
	case opaqueExpiresAt:
		t.ExpiresAt = int64(v)
	case opaqueEpoch:
		t.Epoch = v
	case opaqueHead:
		t.Head = v
	case opaqueAuthTime:
		t.AuthTime = int64(v)
	default:
		return false
	}
	return true
}

func (t *OpaqueToken) setBytes(n protowire.Number, v []byte) bool {
	switch n {
	case opaqueProposal:
		t.Proposal = v
	case opaqueAct:
		t.Act = v
	case opaqueDetails:
		t.Details = v
	case opaqueClaims:
		t.Claims = v
	default:
		return false
	}
	return true
}

func (t *OpaqueToken) setText(n protowire.Number, s string) bool {
	if !utf8.ValidString(s) {
		return false
	}

	switch n {
	case opaqueTenant:
		t.Tenant = s
	case opaqueID:
		t.Id = s
	case opaqueClientID:
		t.ClientId = s
	case opaqueSubject:
		t.Subject = s
	case opaqueScope:
		t.Scope = s
	case opaqueAudience:
		t.Audience = append(t.Audience, s)
	case opaqueGrant:
		t.Grant = s
	case opaqueRoot:
		t.Root = s
	case opaqueRootClient:
		t.RootClient = s
	case opaqueDerivedFrom:
		t.DerivedFrom = append(t.DerivedFrom, s)
	case opaqueApplication:
		t.Application = s
	case opaqueJkt:
		t.Jkt = s
	case opaqueIssuer:
		t.Issuer = s
	case opaqueX5T:
		t.X5T = s
	case opaqueAcr:
		t.Acr = s
	case opaqueAmr:
		t.Amr = append(t.Amr, s)
	case opaqueUser:
		t.User = s
	case opaqueUserinfoClaims:
		t.UserinfoClaims = append(t.UserinfoClaims, s)
	default:
		return false
	}
	return true
}

// OpaqueToken looks up an opaque token by its expiry time (in Unix minutes) and its hash. It returns
// nil if there is no such token.
func (v *View) OpaqueToken(minute uint64, hash [32]byte) (*OpaqueToken, error) {
	raw, err := v.valueAt(opaqueKey(minute, hash))
	if raw == nil {
		return nil, err
	}
	t := &OpaqueToken{}
	if ParseOpaque(raw, t) {
		return t, nil
	}
	if err := decode(tableOpaque, raw, t); err != nil { // it resets t
		return nil, v.failRead(err)
	}
	return t, nil
}

// PutOpaque writes an opaque token. It reuses one encoding buffer for the whole batch.
func (b *Batch) PutOpaque(hash [32]byte, t *OpaqueToken) {
	row, ok := AppendOpaque(appendOpaqueKey(b.row[:0], ExpiryMinute(t.GetExpiresAt()), hash), t)
	if !ok {
		row = append(row[:opaqueKeySize], encode(t)...)
	}
	b.row = row
	b.set(row[:opaqueKeySize:opaqueKeySize], row[opaqueKeySize:], nil)
}
