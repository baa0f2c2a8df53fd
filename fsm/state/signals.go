package state

import "github.com/keyraft/keyraft/storage"

const (
	// SignalKind marks the one-time values that stand for received events and logout tokens.
	SignalKind = "signal"
)

// SignalStream returns the stream of a source, or nil.
func (v *View) SignalStream(tenant, source string) (*SignalStream, error) {
	return rowAt(v, &SignalStream{}, tableSignalStreams, tenant, source)
}

// SignalStreams returns the streams of all tenants.
func (v *View) SignalStreams() ([]*SignalStream, error) {
	return scanRecords[SignalStream](v.db.Scan, tableSignalStreams)
}

// SignalStream is View.SignalStream, and sees the batch's own writes.
func (b *Batch) SignalStream(tenant, source string) *SignalStream {
	return readRecord[SignalStream](b, storage.Key(tableSignalStreams, tenant, source))
}

// PutSignalStream writes a stream, or deletes it if it has no settings.
func (b *Batch) PutSignalStream(s *SignalStream) {
	key := storage.Key(tableSignalStreams, s.GetTenant(), s.GetSource())
	if s.GetSettings() == nil {
		b.delete(key)
		return
	}
	b.set(key, encode(s), nil)
}

// WasWrittenBetween reports whether a record of this generation was written after the Raft index began, and up to the present one. A
// higher generation has come with another cluster's backup, and says nothing.
func WasWrittenBetween(generation, began, present uint64) bool {
	return began < generation && generation <= present
}
