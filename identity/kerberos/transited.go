package kerberos

import (
	"cmp"
	"slices"
	"strings"
)

// checkTrustPath checks that the client's realm and all transited realms are trusted (RFC 4120 §2.7). It
// ignores the TRANSITED-POLICY-CHECKED flag, which Active Directory never sets (MS-KILE §3.3.5.7.5).
// It returns those realms, without the service's own.
func (s *Service) checkTrustPath(client, transited string) ([]string, error) {
	path, err := parseTransited(transited, client, s.Realm)
	if err != nil {
		return nil, err
	}
	if client == s.Realm {
		if len(path) > 0 { // another realm must not authenticate a local user
			return nil, newRefusal("the ticket of a client of this realm came through %.200q", strings.Join(path, ", "))
		}
		return nil, nil
	}
	if path = append([]string{client}, path...); len(path) > maxPath {
		return nil, newRefusal("the ticket came through more than %d realms", maxPath)
	}
	for _, realm := range path {
		if _, ok := s.Trusted[realm]; !ok {
			return nil, newRefusal("the client is from another realm, %.100q, and its ticket depends on %.100q, which is not in trusted_realms", client, realm)
		}
	}
	return path, nil
}

// maxPath limits the realms of an accepted ticket, because each is recorded with the login.
const maxPath = 16

// maxTransited is the maximum number of realms that are read from a ticket.
const maxTransited = 32

// parseTransited returns the Kerberos realms that a ticket passed between the realms client and service.
// transited uses the DOMAIN-X500-COMPRESS encoding (RFC 4120 §3.3.3.2). In that list, a name that ends in a
// dot gets the previous name appended. An empty name stands for all realms between its neighbors.
func parseTransited(transited, client, service string) ([]string, error) {
	if transited == "" {
		return nil, nil
	}
	parts := splitTransited(transited)
	if len(parts) > maxTransited {
		return nil, newRefusal("the ticket came through more than %d realms", maxTransited)
	}

	var out []string
	last, gap := "", false
	for i, part := range append(parts, "") {
		name := part
		switch {
		case i == len(parts):
			name = service
		case part == "":
			gap = true
			continue
		case strings.HasSuffix(part, "."):
			name = part + last
		}

		if gap {
			from := cmp.Or(last, client)
			all, err := realmsBetween(from, name)
			if err != nil {
				return nil, err
			}
			out = append(out, all...)
		}
		if last, gap = name, false; i < len(parts) {
			out = append(out, name)
		}
	}
	return slices.DeleteFunc(out, func(r string) bool { return r == client || r == service }), nil
}

// splitTransited splits at commas that are not escaped with a backslash.
func splitTransited(transited string) []string {
	var parts []string
	var part strings.Builder
	for i := 0; i < len(transited); i++ {
		switch c := transited[i]; {
		case c == '\\' && i+1 < len(transited):
			i++
			part.WriteByte(transited[i])
		case c == ',':
			parts = append(parts, part.String())
			part.Reset()
		default:
			part.WriteByte(c)
		}
	}
	return append(parts, part.String())
}

// realmsBetween returns the realms on the path between two realms. One must be a descendant of the other.
func realmsBetween(from, to string) ([]string, error) {
	downward := len(from) < len(to)
	low, high := from, to
	if downward {
		low, high = to, from
	}

	var out []string
	for at := low; at != high; {
		_, parent, ok := strings.Cut(at, ".")
		if !ok || !strings.HasSuffix(low, "."+high) || len(out) > maxTransited {
			return nil, newRefusal("the ticket does not say through which realms it came from %.100q to %.100q", from, to)
		}
		if at = parent; at != high {
			out = append(out, at)
		}
	}

	if downward {
		slices.Reverse(out)
	}
	return out, nil
}
