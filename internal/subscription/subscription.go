// Package subscription holds the one rule for who may call an API (ADR 25). The token endpoint, the state machine and
// gateways all decide by it.
//
// A subscription joins a holder to an API. A holder is an application, or a client that has none. Several holders can
// speak for one token, such as its client and the client of the token from which it was exchanged.
package subscription

import (
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// The types of an application's keys. A client without an application counts as Production.
const (
	Production = "PRODUCTION"
	Sandbox    = "SANDBOX"
)

// KeyType returns Sandbox or Production.
func KeyType(isSandbox bool) string {
	if isSandbox {
		return Sandbox
	}
	return Production
}

// Access is what a subscription gives. Of several, the highest counts, so a block always wins.
type Access uint8

// The values of Access. Gateways receive these numbers.
const (
	None Access = iota // there is no subscription, or it is only requested
	SandboxKeys
	AllKeys
	Blocked
)

// Covers reports whether a is an active subscription for keys of this type.
func (a Access) Covers(isSandbox bool) bool { return a == AllKeys || a == SandboxKeys && isSandbox }

// Rule holds what an API asks of its callers. The zero value admits all production keys that are not blocked.
type Rule struct {
	Required   bool `json:"required,omitempty"`
	HasSandbox bool `json:"sandbox,omitempty"`
	// NoPartners means that Required holds for a partner's application all the same. Whoever knows the caller sets it before Decide.
	NoPartners bool `json:"no_partners,omitempty"`
}

// Verdict says why an API refuses a caller. Gateways report these words.
type Verdict string

// The verdicts of a Rule.
const (
	Admitted      Verdict = ""
	NotSubscribed Verdict = "not_subscribed"
	IsBlocked     Verdict = "subscription_blocked"
	NoSandbox     Verdict = "no_sandbox"
)

// Decide returns the verdict on a caller, given the highest Access of its holders.
func (r Rule) Decide(access Access, isSandbox bool) Verdict {
	switch {
	case access == Blocked:
		return IsBlocked
	case isSandbox && !r.HasSandbox:
		return NoSandbox
	case r.Required && !access.Covers(isSandbox):
		return NotSubscribed
	}
	return Admitted
}

// Scopes says for which scopes a subscription counts. The zero value is the default, which follows the API.
type Scopes struct {
	Limited bool     `json:"limited,omitempty"`
	Names   []string `json:"scopes,omitempty"` // if it is limited
}

// Has reports whether the subscription counts for a scope. By default it does for all that are not assigned_only. Built-in scopes
// are no API's to give.
func (s Scopes) Has(scope string, isAssignedOnly bool) bool {
	switch {
	case oauth.IsBuiltInScope(scope):
		return true
	case s.Limited:
		return slices.Contains(s.Names, scope)
	}
	return !isAssignedOnly
}

// Keep returns the items of a space-separated scope for which counts is true. It allocates only if one goes.
func Keep(scope string, counts func(name string) bool) string {
	for rest := scope; rest != ""; {
		var name string
		if name, rest, _ = strings.Cut(rest, " "); !counts(name) {
			return strings.Join(slices.DeleteFunc(strings.Fields(scope), func(name string) bool { return !counts(name) }), " ")
		}
	}
	return scope
}

const applicationPrefix = "app/"

// OfApplication returns the holder for an application. owner is the other tenant that shares it, or "".
func OfApplication(owner, id string) string {
	if owner != "" { // that tenant chooses the ID, and could copy that of an application here
		return applicationPrefix + owner + "/" + id
	}
	return applicationPrefix + id
}

// OfClient returns the holder for a client. The built-in key manager has the ID 0.
func OfClient(keyManager uint64, id string) string {
	return strconv.FormatUint(keyManager, 10) + "/" + id
}

// ApplicationIn reverses OfApplication. id is "" if the holder is a client.
func ApplicationIn(holder string) (owner, id string) {
	rest, ok := strings.CutPrefix(holder, applicationPrefix)
	if !ok {
		return "", ""
	}
	if owner, id, isShared := strings.Cut(rest, "/"); isShared {
		return owner, id
	}
	return "", rest
}

// ClientIn reverses OfClient. id is "" if the holder is an application.
func ClientIn(holder string) (keyManager uint64, id string) {
	number, id, _ := strings.Cut(holder, "/")
	keyManager, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0, ""
	}
	return keyManager, id
}

// IsUnnamed reports whether a holder stands for the tokens of another key manager that name no client. They could be anybody's,
// so any block at an API counts for them.
func IsUnnamed(holder string) bool {
	if !strings.HasSuffix(holder, "/") { // the usual case, without the cost of a parser's error
		return false
	}
	keyManager, id := ClientIn(holder)
	return keyManager != 0 && id == ""
}

const foreignRootPrefix = "urn:keyraft:client:"

// ForeignRootClient returns the claim root_client for a token that was exchanged from another key manager's.
func ForeignRootClient(keyManager uint64, id string) string {
	return foreignRootPrefix + OfClient(keyManager, id)
}

// OfRootClient returns the holder for the claim root_client.
func OfRootClient(claim string) string {
	if holder, isForeign := strings.CutPrefix(claim, foreignRootPrefix); isForeign {
		return holder
	}
	return OfClient(0, claim)
}

// separator cannot be part of an API's name.
const separator = "\t"

// Name identifies a subscription within its tenant.
func Name(api, holder string) string { return api + separator + holder }

// AppendName appends Name(api, holder) to dst.
func AppendName(dst []byte, api, holder string) []byte {
	return append(append(append(dst, api...), separator...), holder...)
}

// SplitName reverses Name.
func SplitName(name string) (api, holder string) {
	api, holder, _ = strings.Cut(name, separator)
	return api, holder
}
