package state

import "github.com/keyraft/keyraft/storage"

// States of one version of a cluster key, a secret key that all nodes share. The newest active version
// protects new values, and all active versions verify existing values. A retired version may have leaked, so
// it is trusted only for values that the cluster itself has stored.
const (
	ClusterKeyActive  = "active"
	ClusterKeyRetired = "retired"

	ClusterKeyNext     = "next"     // a gossip key or CA that has not reached every node yet
	ClusterKeyRetiring = "retiring" // a CA that some node may still trust
)

// The cluster keys with which a thief can forge a grant: a refresh token with the first, a code with the second.
const (
	TagKey  = "tag"
	CodeKey = "code"
)

// SAMLKeyPrefix followed by a tenant ID is the name of the cluster key that signs the tenant's SAML messages.
const SAMLKeyPrefix = "saml/"

// ClusterKeys returns the versions of a key that all nodes share, oldest first.
func (v *View) ClusterKeys(name string) []*ClusterKey {
	return allRecords[*ClusterKey](v, storage.Key(tableClusterKeys, name))
}

// AllClusterKeys returns every version of every shared key.
func (v *View) AllClusterKeys() []*ClusterKey {
	return allRecords[*ClusterKey](v, []byte{tableClusterKeys})
}

// PutClusterKey writes one version of a cluster key.
func (b *Batch) PutClusterKey(k *ClusterKey) {
	b.put(clusterKeyKey(k.GetName(), k.GetVersion()), k)
}

// DeleteClusterKey deletes one version of a cluster key.
func (b *Batch) DeleteClusterKey(name string, version uint32) { b.delete(clusterKeyKey(name, version)) }
