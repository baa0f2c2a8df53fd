package state

import "fmt"

// A revocation has a number, but no time, and a former server's token has only a time. When a client is created under a revoked ID, a
// note says that the revocation was over by then, so that the tokens which that server goes on issuing count again.

// revokedClient is the kind of such a note. Its ID names the revocation, so a later one makes it void.
const revokedClient = "revoked client"

func (v *View) nameRevocationOfClient(tenant, id string) (name string, seq uint64) {
	seq = v.Revocation(tenant, "", "client", id, 0).Seq
	return SourceMarker("", revokedClient, fmt.Sprint(seq, " ", id)), seq
}

// NoteReturnedClient dates the revocation of a new client's ID, if it has one. now is in Unix seconds.
func (b *Batch) NoteReturnedClient(tenant, id string, now int64) {
	if name, seq := b.nameRevocationOfClient(tenant, id); seq != 0 {
		b.PutDeletion(tenant, revokedClient, name, &Deletion{LoginsBefore: now, ExpiresAt: KeptForGood})
	}
}

// ClientReturnedAt returns the number of a client's revocation, and when the client was created after it, in Unix seconds, or 0.
// It reads from disk if there is such a revocation.
func (v *View) ClientReturnedAt(tenant, id string) (seq uint64, at int64, err error) {
	name, seq := v.nameRevocationOfClient(tenant, id)
	if seq == 0 {
		return 0, 0, nil
	}
	note, err := v.Deletion(tenant, revokedClient, name)
	return seq, note.GetLoginsBefore(), err
}
