package state

import "github.com/keyraft/keyraft/storage"

// StoredResult returns the result stored under an idempotency key, or nil.
func (b *Batch) StoredResult(key [16]byte) *Answered {
	return readRecord[Answered](b, storage.Key(tableAnswered, string(key[:])))
}

// PutResult stores a command result under its idempotency key and schedules its expiry.
func (b *Batch) PutResult(key [16]byte, a *Answered) {
	row := storage.Key(tableAnswered, string(key[:]))
	b.set(row, encode(a), nil)
	b.queueExpiry(wholeSeconds(a.GetExpiresAt()), row)
}
