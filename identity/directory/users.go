package directory

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

// maxPassword is the maximum length of a password sent in a bind.
const maxPassword = 1024

// VerifyPassword authenticates a user by name and password and returns their entry. It also performs a bind
// for an unknown name, to hide timing. It returns ErrMustChange only for the right password.
// Other errors: ErrUnknownUser, ErrRefused, ErrTooManyGroups, ErrUnavailable, ErrBusy.
func (d *Directory) VerifyPassword(ctx context.Context, name, password string) (*Entry, error) {
	// A bind without a password is anonymous and would succeed (RFC 4513 §5.1.2).
	if password == "" || len(password) > maxPassword || strings.ContainsRune(password, 0) {
		return nil, fmt.Errorf("%w: the password is empty or malformed", ErrRefused)
	}

	found, err := d.findUser(ctx, d.nameFilter(name))
	dn := "uid=nobody-of-that-name," + d.cfg.UserBase
	switch {
	case err == nil:
		dn = found.DN
	case !errors.Is(err, ErrUnknownUser):
		return nil, err
	}

	bindErr := d.do(ctx, userBind, func(c *conn, deadline time.Time) error {
		c.resetLimits(deadline)
		return d.bind(c, dn, password)
	})
	if err != nil {
		return nil, err
	}

	switch {
	case errors.Is(bindErr, ErrUnavailable) || errors.Is(bindErr, ErrBusy):
		return nil, bindErr
	case errors.Is(bindErr, ErrMustChange) || bindErr == nil && d.isPasswordReset(found):
		if err := d.checkEnabled(found); err != nil {
			return nil, err
		}
		return nil, ErrMustChange
	case bindErr != nil:
		return nil, fmt.Errorf("%w: %s", ErrRefused, resultOf(bindErr))
	}
	return d.buildEntry(ctx, found)
}

// resultOf returns the name of an error's LDAP result code. It omits the server's message, which may contain
// a user name.
func resultOf(err error) string {
	if ldapErr, ok := errors.AsType[*ldap.Error](err); ok {
		return ldap.LDAPResultCodeMap[ldapErr.ResultCode]
	}
	return "no result"
}

// ByName looks up an LDAP user by name, without checking a password. Errors: ErrUnknownUser, ErrRefused (the
// user may not sign in), ErrTooManyGroups, ErrUnavailable, ErrBusy.
func (d *Directory) ByName(ctx context.Context, name string) (*Entry, error) {
	found, err := d.findUser(ctx, d.nameFilter(name))
	if err != nil {
		return nil, err
	}
	return d.buildEntry(ctx, found)
}

// ByID looks up a user by permanent ID. It returns the same errors as ByName.
func (d *Directory) ByID(ctx context.Context, id string) (*Entry, error) {
	found, err := d.findByID(ctx, id)
	if err != nil {
		return nil, err
	}
	return d.buildEntry(ctx, found)
}

// CheckFindsUsers returns ErrUnavailable unless the settings find at least one user. A mistyped filter or an empty replica
// would otherwise look as if everybody had left.
func (d *Directory) CheckFindsUsers(ctx context.Context) error {
	filter := "(&" + d.cfg.UserFilter + "(" + d.cfg.Login[0] + "=*)(|(" + strings.Join(d.ids, "=*)(") + "=*)))"
	found := false
	if err := d.searchPaged(ctx, d.cfg.UserBase, filter, []string{"1.1"}, 1, func(*ldap.Entry) { found = true }); err != nil || found {
		return err
	}
	return fmt.Errorf("%w: user_base and user_filter find nobody", ErrUnavailable)
}

// Names holds the permanent ID of a user and every name under which the user can sign in.
type Names struct {
	ID     string
	Logins []string
}

// NamesByName returns the ID and login names of the user with the given name, even if the account is
// disabled. Errors: ErrUnknownUser, ErrUnavailable, ErrBusy.
func (d *Directory) NamesByName(ctx context.Context, name string) (Names, error) {
	found, err := d.findUser(ctx, d.nameFilter(name))
	if err != nil {
		return Names{}, err
	}
	return d.namesOf(found), nil
}

// NamesByID returns the login names of the user with the given permanent directory ID, even if the account is
// disabled.
func (d *Directory) NamesByID(ctx context.Context, id string) (Names, error) {
	found, err := d.findByID(ctx, id)
	if err != nil {
		return Names{}, err
	}
	return d.namesOf(found), nil
}

func (d *Directory) namesOf(found *ldap.Entry) Names {
	names := Names{ID: d.idOf(found)}
	for _, attribute := range d.cfg.Login {
		names.Logins = append(names.Logins, found.GetEqualFoldAttributeValues(attribute)...)
	}
	return names
}

// findByID returns the LDAP entry of the user with the given permanent ID, such as an entryUUID. A binary ID
// is given in hex.
func (d *Directory) findByID(ctx context.Context, id string) (*ldap.Entry, error) {
	filter := "(|"
	for _, attribute := range d.ids {
		value := ldap.EscapeFilter(id)
		if raw, err := hex.DecodeString(id); err == nil && syntaxOf(attribute) != syntaxText {
			value = escapeBytes(raw)
		}
		filter += "(" + attribute + "=" + value + ")"
	}

	found, err := d.findUser(ctx, filter+")")
	if err != nil {
		return found, err
	}
	if d.idOf(found) != id {
		return nil, ErrUnknownUser
	}
	return found, nil
}

// idOf returns the permanent ID of an entry, or "" if it has none. A binary ID is returned as hexadecimal.
func (d *Directory) idOf(found *ldap.Entry) string {
	for _, attribute := range d.ids {
		raw := found.GetEqualFoldRawAttributeValue(attribute)
		switch {
		case len(raw) == 0:
		case syntaxOf(attribute) != syntaxText:
			return hex.EncodeToString(raw)
		case utf8.Valid(raw):
			return string(raw)
		}
	}
	return ""
}

// escapeBytes escapes a binary value for use in a search filter (RFC 4515 §3).
func escapeBytes(raw []byte) string {
	var out strings.Builder
	for _, b := range raw {
		fmt.Fprintf(&out, `\%02x`, b)
	}
	return out.String()
}

// nameFilter returns an escaped filter that matches name in any login attribute.
func (d *Directory) nameFilter(name string) string {
	var out strings.Builder
	out.WriteString("(|")
	for _, attribute := range d.cfg.Login {
		out.WriteString("(" + attribute + "=" + ldap.EscapeFilter(name) + ")")
	}
	out.WriteString(")")
	return out.String()
}

// findUser returns the single user entry that matches filter. No match or several matches give ErrUnknownUser.
func (d *Directory) findUser(ctx context.Context, filter string) (*ldap.Entry, error) {
	var found *ldap.Entry
	err := d.do(ctx, search, func(c *conn, deadline time.Time) error {
		c.resetLimits(deadline)
		result, err := c.Search(&ldap.SearchRequest{
			BaseDN: d.cfg.UserBase, Scope: ldap.ScopeWholeSubtree, SizeLimit: 2, EnforceSizeLimit: true, TimeLimit: secondsUntil(deadline),
			Filter: "(&" + d.cfg.UserFilter + filter + ")", Attributes: d.userAttributes(),
		})
		if err != nil && !tooMany(err) {
			return err
		}
		if len(result.Entries) != 1 || tooMany(err) || !d.isUnderBase(result.Entries[0].DN) {
			return ErrUnknownUser
		}
		found = result.Entries[0]
		return completeRanges(c, deadline, found)
	})
	var ldapErr *ldap.Error
	if !errors.Is(err, ErrUnknownUser) && !errors.Is(err, ErrUnavailable) && errors.As(err, &ldapErr) {
		return nil, fmt.Errorf("%w: the search was refused: %s", ErrUnavailable, resultOf(err)) // caused by the store's settings
	}
	return found, err
}

func tooMany(err error) bool {
	return errors.Is(err, ldap.ErrSizeLimitExceeded) || ldap.IsErrorWithCode(err, ldap.LDAPResultSizeLimitExceeded)
}

func secondsUntil(deadline time.Time) int { return max(1, int(time.Until(deadline)/time.Second)) }

// isUnderBase reports whether dn lies below the store's user base.
func (d *Directory) isUnderBase(dn string) bool {
	parsed, err := ldap.ParseDN(dn)
	return err == nil && d.base.AncestorOfFold(parsed)
}

// userAttributes returns the attributes to request for a user entry. A server ignores the names that it does
// not know (RFC 4511 §4.5.1.8), so the list does not depend on the directory's type.
func (d *Directory) userAttributes() []string {
	others := []string{"objectSid", "primaryGroupID", "uid", "createTimestamp"}
	return slices.Concat(d.ids, d.cfg.Login, d.cfg.Attributes, statusAttributes(), others)
}

// buildEntry checks that the account is enabled and converts it to an Entry with its groups.
func (d *Directory) buildEntry(ctx context.Context, found *ldap.Entry) (*Entry, error) {
	if err := d.checkEnabled(found); err != nil {
		return nil, err
	}
	e := &Entry{
		ID: d.idOf(found), DN: found.DN, Name: found.GetEqualFoldAttributeValue(d.cfg.Login[0]),
		SID: FormatSID(found.GetEqualFoldRawAttributeValue("objectSid")), Attributes: map[string][]string{},
	}
	e.Created, _ = parseTime(found.GetEqualFoldAttributeValue("createTimestamp")) // RFC 4512 §3.4.2
	if e.ID == "" || e.Name == "" {
		return nil, fmt.Errorf("%w: their entry has no %s or no %s", ErrUnusable, strings.Join(d.ids, " or "), d.cfg.Login[0])
	}
	for _, name := range d.cfg.Attributes {
		if values := textValues(found, name); len(values) > 0 {
			e.Attributes[name] = values
		}
	}
	var err error
	if e.Groups, err = d.resolveGroups(ctx, found, d.cfg.Nesting); err != nil {
		return nil, err
	}
	return e, nil
}
