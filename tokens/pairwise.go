package tokens

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// pairwiseLabel separates pairwise subjects from other values derived from the same key.
const pairwiseLabel = "pairwise subject"

// SubjectPairwise is the subject_type that gives each sector a different identifier for a user (OpenID
// Connect Core §8).
const SubjectPairwise = "pairwise"

// Subjects computes the public or pairwise subject identifiers of users. It is safe for concurrent use.
type Subjects struct{ shared *ClusterKeys }

// NewSubjects returns a Subjects that uses the cluster's pairwise key.
func NewSubjects(shared *ClusterKeys) (*Subjects, error) {
	if shared == nil {
		return nil, errors.New("tokens: pairwise subjects need the cluster keys")
	}
	return &Subjects{shared}, nil
}

// SubjectID is the identifier under which a client knows a user.
type SubjectID struct {
	Subject string
	Sector  string // empty unless the subject is pairwise
}

// ForClient returns the user's sub claim for the client: the user ID, or a pairwise subject. A pairwise
// subject changes only if the client's sector identifier changes.
func (s *Subjects) ForClient(v *state.View, client *state.Client, user string) (SubjectID, error) {
	if client.GetSubjectType() != SubjectPairwise {
		return SubjectID{Subject: user}, nil
	}
	sector, err := sectorOf(client)
	if err != nil {
		return SubjectID{}, err
	}
	key, err := s.shared.NewestKey(v, KeyPairwise)
	if err != nil {
		return SubjectID{}, err
	}
	mac := hmac.New(sha256.New, key[:])
	for _, part := range [...]string{pairwiseLabel, client.GetTenant(), sector, user} {
		mac.Write([]byte{byte(len(part) >> 8), byte(len(part))}) // length prefixes keep the parts unambiguous
		mac.Write([]byte(part))
	}
	return SubjectID{base64.RawURLEncoding.EncodeToString(mac.Sum(nil)), sector}, nil
}

// sectorOf returns the host of the client's sector_identifier_uri or redirect URIs (OpenID Connect Core
// §8.1). A client with neither, or with a loopback host, gets its own sector. One that has registered itself shares a sector only
// with others that have, since nobody has checked that the host is its own.
func sectorOf(client *state.Client) (string, error) {
	clientSector := "client " + client.GetId() // cannot collide with a host name
	if client.HasDocument() {                  // a document can list anybody's redirect URIs
		return clientSector, nil
	}

	uris := client.GetRedirectUris()
	if uri := client.GetSectorIdentifierUri(); uri != "" {
		uris = []string{uri}
	}

	sector := ""
	for _, text := range uris {
		u, err := url.Parse(text)
		if err != nil || u.Hostname() == "" {
			return "", fmt.Errorf("client %q is registered for pairwise subjects, but a redirect URI has no host: set sector_identifier_uri", client.GetId())
		}
		host := strings.ToLower(u.Hostname())
		if isLoopback(host) {
			host = clientSector
		}
		if sector != "" && sector != host {
			return "", fmt.Errorf("client %q is registered for pairwise subjects, but its redirect URIs are of several hosts: set sector_identifier_uri", client.GetId())
		}
		sector = host
	}

	switch {
	case sector == "" || sector == clientSector:
		return clientSector, nil
	case !client.GetSectorApart():
		return sector, nil
	case slices.ContainsFunc(uris, hasOwnScheme):
		return clientSector, nil
	}
	return "registered " + sector, nil
}

// hasOwnScheme reports whether a URI leads to an application, which can put anybody's host into it.
func hasOwnScheme(uri string) bool {
	scheme, _, _ := strings.Cut(strings.ToLower(uri), ":")
	return scheme != "https" && scheme != "http"
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && a.IsLoopback()
}
