package state

import "github.com/keyraft/keyraft/storage"

// Node returns one member of the cluster, removed ones included.
func (v *View) Node(id string) *Node { return getRecord[*Node](v, storage.Key(tableNodes, id)) }

// Nodes returns all members by id, removed ones included.
func (v *View) Nodes() []*Node { return allRecords[*Node](v, []byte{tableNodes}) }

// PutNode writes the record of a cluster member.
func (b *Batch) PutNode(n *Node) { b.put(storage.Key(tableNodes, n.GetId()), n) }

// DeleteNode deletes a member's record completely, for a restore or long after the member's removal.
func (b *Batch) DeleteNode(id string) { b.delete(storage.Key(tableNodes, id)) }

// JoinToken returns the join token with that hash.
func (v *View) JoinToken(hash [32]byte) *JoinToken {
	return getRecord[*JoinToken](v, storage.Key(tableJoinTokens, string(hash[:])))
}

// PutJoinToken writes a join token and schedules its expiry.
func (b *Batch) PutJoinToken(hash [32]byte, t *JoinToken) {
	key := storage.Key(tableJoinTokens, string(hash[:]))
	b.put(key, t)
	b.queueExpiry(wholeSeconds(t.GetExpiresAt()), key)
}

// DeleteJoinTokens deletes all join tokens.
func (b *Batch) DeleteJoinTokens() { b.deleteTable(tableJoinTokens) }

// DeleteJoinTokensIf deletes the join tokens for which matches returns true.
func (b *Batch) DeleteJoinTokensIf(matches func(*JoinToken) bool) {
	b.deleteRows(tableJoinTokens, func(row any) bool { return matches(row.(*JoinToken)) })
}
