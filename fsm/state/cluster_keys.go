package state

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
