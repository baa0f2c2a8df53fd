package directory

import (
	"strconv"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Active Directory sends many values in parts: first member;range=0-1499, and last one such as member;range=3000-*
// (MS-ADTS §3.1.1.3.1.3.3).
const rangeOption = ";range="

// maxRangeBytes is how much of an attribute is read. That is more than a claim holds, so a shortened list never becomes one.
const maxRangeBytes = 64 << 10

// completeRanges reads the rest of the attributes of which e has only a part, and gives them their plain names.
func completeRanges(c *conn, deadline time.Time, e *ldap.Entry) error {
	for _, a := range e.Attributes {
		name, end, isPart := cutRange(a.Name)
		for isPart && end != "*" && len(strings.Join(a.Values, ",")) < maxRangeBytes {
			last, err := strconv.Atoi(end)
			if err != nil {
				return errEndless
			}

			part, err := readRange(c, deadline, e.DN, name, last+1)
			if err != nil {
				return err
			}
			a.Values = append(a.Values, part.Values...)
			a.ByteValues = append(a.ByteValues, part.ByteValues...)
			_, end, isPart = cutRange(part.Name)
		}
		a.Name = name
	}
	return nil
}

// readRange returns the part of an attribute that begins with the value number first. It is empty if the rest was deleted meanwhile.
func readRange(c *conn, deadline time.Time, dn, name string, first int) (*ldap.EntryAttribute, error) {
	from := name + rangeOption + strconv.Itoa(first) + "-"
	c.resetLimits(deadline)
	result, err := c.Search(&ldap.SearchRequest{
		BaseDN: dn, Scope: ldap.ScopeBaseObject, TimeLimit: secondsUntil(deadline), Filter: "(objectClass=*)", Attributes: []string{from + "*"},
	})
	if err != nil {
		return nil, err
	}

	for _, e := range result.Entries {
		for _, a := range e.Attributes {
			if strings.HasPrefix(strings.ToLower(a.Name), strings.ToLower(from)) {
				return a, nil
			}
		}
	}
	return &ldap.EntryAttribute{}, nil
}

// cutRange splits the name of a part into that of its attribute, and the number of its last value or "*".
func cutRange(part string) (name, end string, isPart bool) {
	name, bounds, isPart := strings.Cut(strings.ToLower(part), rangeOption)
	if !isPart {
		return part, "", false
	}
	_, end, _ = strings.Cut(bounds, "-")
	return name, end, true
}
