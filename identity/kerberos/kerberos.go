// Package kerberos verifies Kerberos tickets presented as an AP-REQ, alone or inside SPNEGO.
//
// A ticket must be unexpired, for a configured service with a key in the keytab, and for a user of this realm
// or a trusted realm. An authenticator is single-use: the caller must record Ticket.ID in the replicated
// state. Groups come from a PAC with a valid server checksum. A ticket without a readable PAC still
// authenticates the user.
//
// Only AES encryption is accepted (RFC 8429 retires RC4 and DES). Message size is limited, and library panics
// become errors.
//
// Errors are *Refusal values with a reason for the operator's log. All types are plain values or safe for
// concurrent use.
//
// Sources: RFC 4120, 4121, 4178; MS-PAC, MS-KILE.
package kerberos

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Refusal is the reason why a ticket was rejected. It contains no secrets.
type Refusal struct{ Why string }

// Error returns the reason.
func (r *Refusal) Error() string { return r.Why }

func newRefusal(format string, args ...any) error { return &Refusal{fmt.Sprintf(format, args...)} }

const (
	// MaxToken is the maximum token size in bytes. It fits a PAC with a thousand groups.
	MaxToken = 64 << 10
	// DefaultSkew is how far clocks may differ (RFC 4120 §1.6).
	DefaultSkew = 5 * time.Minute
	// MaxSkew is the limit of Service.Skew. An authenticator counts as used for that long, since the setting may grow.
	MaxSkew = 10 * time.Minute
)

// Service holds the realm, service names and keys used to verify tickets.
type Service struct {
	Realm  string
	Names  []string // such as HTTP/login.example.com
	Keys   []Key
	Domain string        // SID of the domain whose groups are used; "": the user's domain
	Skew   time.Duration // 0: DefaultSkew
	// NeedsDomain refuses a PAC unless Domain is set. Use it where a PAC decides which account a user gets, or she could choose
	// between two, and so get past a disabled account or its second factor.
	NeedsDomain bool
	// Trusted maps other accepted realms to their domain SID, or to "" if they are not Active Directory.
	Trusted map[string]string
}

// Ticket is the content of a verified Kerberos ticket.
type Ticket struct {
	Name    string   // the user's name, without the realm
	Realm   string   // the user's realm
	Path    []string // the other realms that could have forged the ticket: the user's, and those that it came through
	Service string
	// ID identifies the authenticator. The caller must consume it before Until, by the cluster's clock.
	ID       string
	Until    time.Time
	Made     time.Time // the authenticator's time, by the client's clock
	AuthTime time.Time // when the user authenticated to the KDC
	PAC      *PAC      // nil if missing or unverified
	NoPAC    string    // why PAC is nil, for the operator's log
	// Reply is the token that proves this service to the client. It is nil unless the client asks for that.
	Reply []byte
}

// Accept verifies a Kerberos or SPNEGO token at the given time and returns its ticket.
func (s *Service) Accept(token []byte, now time.Time) (*Ticket, error) {
	if len(token) > MaxToken {
		return nil, newRefusal("the token is longer than %d bytes", MaxToken)
	}
	message, err := unwrap(token)
	if err != nil {
		return nil, err
	}

	t, err := s.open(message, now)
	if err != nil || t.Reply == nil {
		return t, err
	}
	t.Reply, err = wrapReply(t.Reply, token)
	return t, err
}

// hasName reports whether name is a configured service name. It ignores case, because Active Directory uses
// the client's spelling.
func (s *Service) hasName(name string) bool {
	return slices.ContainsFunc(s.Names, func(n string) bool { return strings.EqualFold(n, name) })
}

// principalName returns the name of a single-component user principal. It rejects services, machine accounts
// and names with separator characters.
func principalName(parts []string) (string, error) {
	if len(parts) != 1 || parts[0] == "" || len(parts[0]) > 256 ||
		strings.ContainsAny(parts[0], "@/\\\x00") || strings.HasSuffix(parts[0], "$") {
		return "", newRefusal("the ticket's client is not a user: it is a service or a machine, or its name has a forbidden character")
	}
	return parts[0], nil
}
