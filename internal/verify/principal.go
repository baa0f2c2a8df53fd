package verify

import "strings"

// Principal is the kind of a caller or token subject. The sub claim alone is ambiguous, because users,
// clients and external subjects may share a name.
type Principal string

// The kinds of identity that a token or credential can represent.
const (
	PrincipalUser     Principal = "user"     // a person with an account in the tenant
	PrincipalClient   Principal = "client"   // a registered client that acts for itself
	PrincipalWorkload Principal = "workload" // a subject of a trusted issuer, without an account here
	PrincipalGateway  Principal = "gateway"  // a gateway, by its credential or certificate
	PrincipalOperator Principal = "operator" // the holder of an admin token
)

// workloadGrant is the prefix of the grant ID (gid claim) in tokens for workloads, such as CI jobs. Other
// grant and token IDs never contain this character.
const workloadGrant = "~"

// WorkloadGrant adds a prefix to the grant ID (gid claim) of a token. The prefix shows that the token's
// subject is a workload, such as a CI job, and not a user or client.
func WorkloadGrant(id string) string { return workloadGrant + id }

// Principal returns whether an access token represents a user, a client or a workload. It derives this from
// the grant ID (gid claim), and returns "" if there is none. The caller must have verified that this cluster
// issued the token.
func (c *Claims) Principal() Principal {
	switch {
	case c.Grant == "":
		return ""
	case c.Grant == c.JTI, c.Grant == c.Root:
		return PrincipalClient
	case strings.HasPrefix(c.Grant, workloadGrant):
		return PrincipalWorkload
	}
	return PrincipalUser
}
