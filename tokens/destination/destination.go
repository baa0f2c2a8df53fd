// Package destination binds stored secrets to the servers that may receive them.
//
// An administrator enters a secret, such as an LDAP bind password, for a particular server. Secrets seals it
// together with that destination, and opens it only for the same destination or a subset. Changing a record's
// address therefore cannot send the old secret to the new address.
package destination

import (
	"encoding/json"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

var (
	// ErrMoved means that the secret was stored for a different destination.
	ErrMoved = errors.New("the stored secret was given for another server")
	// ErrKeys means that the cluster no longer has the key that sealed the secret.
	ErrKeys = errors.New("the stored secret can't be opened with the keys of this cluster")
)

// Set describes where a secret may be sent: server addresses with their protocol, and trusted CAs. The order
// doesn't matter. A secret that is never sent has an empty Set.
type Set []string

// IsSubsetOf reports whether every element of s is in allowed.
func (s Set) IsSubsetOf(allowed Set) bool {
	return !slices.ContainsFunc(s, func(member string) bool { return !slices.Contains(allowed, member) })
}

func (s Set) sortedCopy() Set {
	out := append(Set{}, s...)
	slices.Sort(out)
	return slices.Compact(out)
}

// NormalizeURL returns a URL with lower-case scheme and host and an explicit port, for comparison. Text that
// is not a URL with a host is returned unchanged.
func NormalizeURL(text string) string {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return text
	}
	u.Scheme = strings.ToLower(u.Scheme)
	port := u.Port()
	if port == "" {
		port = map[string]string{"https": "443", "http": "80", "ldaps": "636", "ldap": "389"}[u.Scheme]
	}
	u.Host = net.JoinHostPort(strings.ToLower(u.Hostname()), port)
	if u.Path == "/" {
		u.Path = ""
	}
	return u.String()
}

// OriginOf returns the normalized scheme, host and port of a URL.
func OriginOf(text string) string {
	u, err := url.Parse(NormalizeURL(text))
	if err != nil || u.Host == "" {
		return text
	}
	return u.Scheme + "://" + u.Host
}

// Secrets encrypts stored credentials, each together with the list of servers that it may be sent to.
// Decryption fails for any other server. Both fields are required and come from a *tokens.Sealer. Secrets is
// safe for concurrent use.
type Secrets struct {
	Sealer func(v *state.View, label string, plain []byte) (string, error)
	Opener state.OpenFunc
}

// bound is the decrypted form of a stored secret: the secret and the servers that it may be sent to.
type bound struct {
	To     Set    `json:"to"`
	Secret []byte `json:"secret"`
}

// Seal encrypts a newly entered secret together with the set of servers that may receive it. label identifies
// the record and field that hold the secret.
func (s Secrets) Seal(v *state.View, label string, to Set, secret []byte) (string, error) {
	plain, err := json.Marshal(bound{to.sortedCopy(), secret})
	if err != nil {
		return "", err
	}
	return s.Sealer(v, label, plain)
}

// Open decrypts a secret that is about to be sent to the servers in `to`. label must be the one given to
// Seal. It returns ErrMoved if the secret was stored for other servers, ErrKeys if no key decrypts it, or an
// error from s.Opener.
func (s Secrets) Open(v *state.View, label string, to Set, sealed string) ([]byte, error) {
	plain, err := s.Opener(v, label, sealed)
	if err != nil {
		return nil, err
	}
	var b bound
	if json.Unmarshal(plain, &b) != nil {
		return nil, ErrKeys
	}
	if !to.IsSubsetOf(b.To) {
		return nil, ErrMoved
	}
	return b.Secret, nil
}

// Rebind re-encrypts the stored secret "sealed" when the servers allowed to receive it change from "from" to
// "to". It returns ErrMoved if "to" adds a server, or an error if decryption fails.
func (s Secrets) Rebind(v *state.View, label string, from, to Set, sealed string) (string, error) {
	if !to.IsSubsetOf(from) {
		return "", ErrMoved
	}
	secret, err := s.Open(v, label, to, sealed)
	if err != nil {
		return "", err
	}
	return s.Seal(v, label, to, secret)
}
