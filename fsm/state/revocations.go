package state

// IsRevoked reports whether a token was revoked through target, such as its client ID. kind is the type of
// target. seq is the matching revocation's sequence number in the cluster's event log. head is the log's
// latest sequence number when the token was issued, or 0 for a third-party token. iat is the token's issue
// time in Unix seconds.
func (v *View) IsRevoked(tenant, issuer, kind, target string, head uint64, iat int64) (seq uint64, revoked bool) {
	if head >= v.Head() {
		return 0, false // there are no events after the token was issued
	}
	var buf [256]byte
	key := appendRevocationKey(buf[:0], tenant, issuer, kind, target, classAll)
	leaf, at, found := v.largeTables.findLeaf(key)
	if found {
		if r := revocationOf(leaf.row(at)); r.coversToken(head, iat) {
			return r.Seq, true
		}
	}
	key[len(key)-1] = classBefore[0] // the next possible key
	if row, ok := v.largeTables.getAdjacent(leaf, at, found, key); ok {
		if r := revocationOf(row); r.coversToken(head, iat) {
			return r.Seq, true
		}
	}
	return 0, false
}

// Revocation looks up the stored revocation of a target, such as a client. A target can have two: one for all
// its tokens, and one for tokens issued up to a given time. An issuedBefore of 0 selects the first; any other
// value selects the second. If there is none, the result is zero, and covers no token.
func (v *View) Revocation(tenant, issuer, kind, target string, issuedBefore int64) Revocation {
	row, ok := v.largeTables.get(revocationKey(tenant, issuer, kind, target, issuedBefore))
	if !ok {
		return Revocation{}
	}
	return revocationOf(row)
}

// coversToken reports whether r revokes a token. iat is the token's issue time, and head is the number of the
// latest event at that time. A token issued after r was recorded is never revoked by it.
func (r Revocation) coversToken(head uint64, iat int64) bool {
	return head < r.Seq && (r.IssuedBefore == 0 || iat <= r.IssuedBefore)
}

// HasRevocation reports whether the view holds the revocation e under the same sequence number.
func (v *View) HasRevocation(e *Event) bool {
	r := v.Revocation(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	return r.Seq != 0 && r == indexRowOf(e.GetSeq(), e)
}

// EachRevocation calls fn for each stored revocation, in storage key order. If kind is not empty, only
// revocations of that kind are included. It reads only memory, so the result matches this view exactly.
func (v *View) EachRevocation(kind string, fn func(*Event)) error {
	return v.eachRevocationAt([]byte{tableRevocations}, kind, fn)
}

func (v *View) eachRevocationAt(prefix []byte, kind string, fn func(*Event)) (err error) {
	v.largeTables.scanPrefix(prefix, func(row string) bool {
		v.noteRead(tableRevocations)
		var e Event
		if err = e.parseTarget(rowKey(row)[1:]); err != nil || kind != "" && e.Kind != kind {
			return err == nil
		}
		r := revocationOf(row)
		fn(&Event{
			Seq: r.Seq, Tenant: e.Tenant, Issuer: e.Issuer, Kind: e.Kind, Target: e.Target,
			IssuedBefore: r.IssuedBefore, ExpiresAt: r.ExpiresAt,
		})
		return true
	})
	return err
}

func revocationKey(tenant, issuer, kind, target string, issuedBefore int64) []byte {
	class := classAll
	if issuedBefore != 0 {
		class = classBefore
	}
	return appendRevocationKey(nil, tenant, issuer, kind, target, class)
}

// PutRevocation appends a revocation or change event, indexes it by target and returns its sequence number.
// old is the earlier revocation that it replaces, or nil. An ExpiresAt of 0 never expires.
func (b *Batch) PutRevocation(old *Revocation, e *Event) uint64 {
	if old != nil {
		b.DeleteEvent(old.Seq)
	}
	key := revocationKey(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	seq := b.PutEvent(e)
	b.set(key, indexRowOf(seq, e).encode(), nil)
	if e.GetExpiresAt() != 0 {
		b.queueExpiry(e.GetExpiresAt(), key)
	}
	return seq
}

// indexRowOf returns the row of the revocation index for the event e with the sequence number seq.
func indexRowOf(seq uint64, e *Event) Revocation {
	return Revocation{Seq: seq, IssuedBefore: e.GetIssuedBefore(), ExpiresAt: e.GetExpiresAt()}
}

// ProlongRevocation keeps the stored revocation e until expiresAt (Unix seconds), under its number.
func (b *Batch) ProlongRevocation(e *Event, expiresAt int64) {
	e.ExpiresAt = expiresAt
	key := revocationKey(e.GetTenant(), e.GetIssuer(), e.GetKind(), e.GetTarget(), e.GetIssuedBefore())
	b.set(eventKey(e.GetSeq()), encode(e), nil)
	b.queueExpiry(expiresAt, eventKey(e.GetSeq()))
	b.set(key, indexRowOf(e.GetSeq(), e).encode(), nil)
	b.queueExpiry(expiresAt, key)
}
