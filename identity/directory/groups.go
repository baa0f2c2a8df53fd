package directory

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/go-ldap/ldap/v3"
)

const (
	// MaxGroups is the maximum number of groups per user. A user with more groups is refused, because
	// a missing group could be one that denies access.
	MaxGroups = 5000
	// membersPerFilter is the number of members in one group search filter.
	membersPerFilter = 50
	// pageSize is the size of a result page (RFC 2696). Servers refuse more than about 1000.
	pageSize = 500
	// maxPages ends a search with a server that never sends the last page.
	maxPages = 2 * MaxGroups
	// maxPOSIXName is Linux's LOGIN_NAME_MAX, in bytes.
	maxPOSIXName = 256
)

// posixMember lists the members of a POSIX group by user name. POSIX groups do not nest (RFC 2307).
const posixMember = "memberUid"

// resolveGroups returns a user's direct groups and the groups that contain them, up to the given nesting
// depth. It visits each group once, so cycles terminate.
func (d *Directory) resolveGroups(ctx context.Context, user *ldap.Entry, nesting int) ([]Group, error) {
	if d.cfg.GroupBase == "" {
		return nil, nil
	}

	posix, err := d.posixFilter(ctx, user)
	if err != nil {
		return nil, err
	}

	var out []Group
	seen := map[string]bool{}
	filters := []string{d.memberFilter(user.DN) + posix + primaryGroupFilter(user)}
	for level := 0; level <= max(nesting, 0); level++ {
		var next []string
		for chunk := range slices.Chunk(filters, membersPerFilter) {
			found, err := d.findGroups(ctx, strings.Join(chunk, ""))
			if err != nil {
				return nil, err
			}
			for _, g := range found {
				if key := strings.ToLower(g.DN); !seen[key] {
					seen[key] = true
					out = append(out, g)
					next = append(next, d.memberFilter(g.DN))
				}
			}
			if len(out) > MaxGroups {
				return nil, ErrTooManyGroups
			}
		}
		filters = next
	}
	return out, nil
}

// memberFilter returns the filter items that match a group with the member dn. It escapes dn even though dn
// comes from the directory.
func (d *Directory) memberFilter(dn string) string {
	var out string
	for _, attribute := range d.members {
		if !strings.EqualFold(attribute, posixMember) {
			out += "(" + attribute + "=" + ldap.EscapeFilter(dn) + ")"
		}
	}
	return out
}

// posixFilter returns the filter item that matches the POSIX groups of a user. It is "" if they are not used, or if her name
// is not valid or another user's too, which LDAP does not prevent.
func (d *Directory) posixFilter(ctx context.Context, user *ldap.Entry) (string, error) {
	attribute := "uid"
	if strings.EqualFold(d.cfg.Member, posixMember) && user.GetEqualFoldAttributeValue(attribute) == "" {
		attribute = d.cfg.Login[0]
	}
	name := user.GetEqualFoldAttributeValue(attribute)
	used := slices.ContainsFunc(d.members, func(member string) bool { return strings.EqualFold(member, posixMember) })
	if !used || name == "" || len(name) > maxPOSIXName || strings.ContainsFunc(name, unicode.IsControl) {
		return "", nil
	}

	value, holders := ldap.EscapeFilter(name), 0
	filter := "(&" + d.cfg.UserFilter + "(|(uid=" + value + ")(" + attribute + "=" + value + ")))"
	if err := d.searchPaged(ctx, d.cfg.UserBase, filter, []string{"1.1"}, 2, func(*ldap.Entry) { holders++ }); err != nil || holders > 1 {
		return "", err
	}
	return "(" + posixMember + "=" + value + ")", nil
}

// primaryGroupFilter returns the filter item that matches a user's primary group in Active Directory, or "".
// That group does not list the user as a member. Its SID is the user's SID with primaryGroupID as the last
// part (MS-ADTS §3.1.1.5.2.2).
func primaryGroupFilter(user *ldap.Entry) string {
	sid := user.GetEqualFoldRawAttributeValue("objectSid")
	group, err := strconv.ParseUint(user.GetEqualFoldAttributeValue("primaryGroupID"), 10, 32)
	if err != nil || FormatSID(sid) == "" || sid[1] == 0 {
		return ""
	}
	domain := slices.Clone(sid[:len(sid)-4])
	return "(objectSid=" + escapeBytes(binary.LittleEndian.AppendUint32(domain, uint32(group))) + ")"
}

// GroupsNamed returns all groups that have one of the names. Errors: ErrTooManyGroups, ErrUnavailable, ErrBusy.
func (d *Directory) GroupsNamed(ctx context.Context, names []string) (groups []Group, err error) {
	for chunk := range slices.Chunk(names, membersPerFilter) {
		var items strings.Builder
		for _, name := range chunk {
			items.WriteString("(" + d.cfg.GroupName + "=" + ldap.EscapeFilter(name) + ")")
		}

		found, err := d.findGroups(ctx, items.String())
		if err != nil {
			return nil, err
		}
		if groups = append(groups, found...); len(groups) > MaxGroups {
			return nil, ErrTooManyGroups
		}
	}
	return groups, nil
}

// findGroups returns the groups that match any of the filter items. It stops after MaxGroups+1 groups.
func (d *Directory) findGroups(ctx context.Context, items string) ([]Group, error) {
	if items == "" {
		return nil, nil
	}
	var out []Group
	filter := "(&" + d.cfg.GroupFilter + "(|" + items + "))"
	err := d.searchPaged(ctx, d.cfg.GroupBase, filter, []string{d.cfg.GroupName}, MaxGroups+1, func(e *ldap.Entry) {
		if name := e.GetEqualFoldAttributeValue(d.cfg.GroupName); name != "" {
			out = append(out, Group{e.DN, name})
		}
	})
	if errors.Is(err, errSizeLimit) {
		return nil, ErrTooManyGroups
	}
	if err != nil {
		return nil, fmt.Errorf("look for groups: %w", err)
	}
	return out, nil
}

var (
	errSizeLimit = fmt.Errorf("%w: the result exceeds a size limit", ErrUnavailable)
	errEndless   = fmt.Errorf("%w: it does not send the rest of a result", ErrUnavailable)
)

// searchPaged runs a paged search and calls fn for each entry, up to the given limit.
func (d *Directory) searchPaged(ctx context.Context, base, filter string, attributes []string, limit int, fn func(*ldap.Entry)) error {
	var all []*ldap.Entry
	err := d.do(ctx, search, func(c *conn, deadline time.Time) error {
		all = nil // discard partial results from a failed server
		for pages, page := 1, ldap.NewControlPaging(uint32(min(pageSize, limit))); ; pages++ {
			c.resetLimits(deadline)
			result, err := c.Search(&ldap.SearchRequest{
				BaseDN: base, Scope: ldap.ScopeWholeSubtree, TimeLimit: secondsUntil(deadline), Filter: filter,
				Attributes: attributes, Controls: []ldap.Control{page},
			})
			if err != nil {
				return err
			}
			all = append(all, result.Entries...)

			next, _ := ldap.FindControl(result.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
			if next == nil || len(next.Cookie) == 0 {
				return nil
			}
			page.SetCookie(next.Cookie)
			if len(all) >= limit {
				return abandonPaging(c, page, base, filter)
			}
			if pages == maxPages { // only an empty cookie ends a search, and a page may be empty (RFC 2696 §3)
				return errEndless
			}
		}
	})

	if tooMany(err) || errors.Is(err, ErrUnusable) {
		return errSizeLimit
	}
	if err != nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrBusy) {
		return fmt.Errorf("%w: the search was refused: %s", ErrUnavailable, resultOf(err))
	}

	for _, e := range all[:min(limit, len(all))] {
		fn(e)
	}
	return err
}

// abandonPaging cancels the rest of a paged search (RFC 2696 §3). It ignores a refusal by the server.
func abandonPaging(c *conn, page *ldap.ControlPaging, base, filter string) error {
	page.PagingSize = 0
	_, err := c.Search(&ldap.SearchRequest{
		BaseDN: base, Scope: ldap.ScopeWholeSubtree, Filter: filter, Attributes: []string{"1.1"}, Controls: []ldap.Control{page},
	})
	if isServerFailure(err) {
		return err
	}
	return nil
}
