package directory

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Directory types. They differ in their default filters and attributes.
const (
	LDAP            = "ldap" // any other server
	ActiveDirectory = "active_directory"
	Samba           = "samba"
	OpenLDAP        = "openldap"
	DS389           = "389ds"
	FreeIPA         = "freeipa"
)

// Types returns the valid values of Config.Type.
func Types() []string { return []string{LDAP, ActiveDirectory, Samba, OpenLDAP, DS389, FreeIPA} }

// preset holds the defaults of a directory type.
type preset struct {
	users, groups string   // filters
	login         []string // attributes matched against the login name
	ids           []string // ID attributes; the first one that an entry has is used
	members       []string // attributes that list a group's members
}

// SharesIDs reports whether two configurations can read the same permanent ID from an entry. It looks only at Type and ID.
func SharesIDs(a, b *Config) bool {
	return slices.ContainsFunc(presetFor(a).ids, func(id string) bool {
		return slices.ContainsFunc(presetFor(b).ids, func(other string) bool { return strings.EqualFold(id, other) })
	})
}

// presetFor returns the default LDAP filters and attribute names for the directory type in cfg, such as
// Active Directory. cfg.ID and cfg.Member, if set, replace the default user ID and group member attributes.
func presetFor(cfg *Config) preset {
	p := preset{
		// The tool dsidm of 389 DS creates nsPerson entries. Its default rules hide entryUUID but show nsUniqueId.
		users:   "(|(objectClass=person)(objectClass=nsPerson))",
		groups:  "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)(objectClass=group)(objectClass=posixGroup))",
		login:   []string{"uid", "mail"},
		ids:     []string{"entryUUID", "nsUniqueId"},
		members: []string{"member", "uniqueMember"},
	}

	switch cfg.Type {
	case ActiveDirectory, Samba:
		p.users = "(&(objectCategory=person)(objectClass=user))"
		p.groups = "(objectClass=group)"
		p.login = []string{"sAMAccountName", "userPrincipalName"}
		p.ids = []string{"objectGUID"}
		p.members = []string{"member"}
	case OpenLDAP:
		p.users = "(objectClass=person)"
		p.ids = []string{"entryUUID"}
		p.members = append(p.members, posixMember)
	case DS389:
		p.ids = []string{"nsUniqueId"}
		p.members = append(p.members, posixMember)
	case FreeIPA:
		// The filters leave out the copies below cn=compat, and FreeIPA's own roles and permissions.
		p.users = "(&(objectClass=person)(objectClass=krbPrincipalAux))"
		p.groups = "(objectClass=ipaUserGroup)"
		p.ids = []string{"ipaUniqueID"}
		p.members = []string{"member"}
	default:
		if strings.Contains(strings.ToLower(cfg.GroupFilter), "posixgroup") {
			p.members = append(p.members, posixMember)
		}
	}

	if cfg.ID != "" {
		p.ids = []string{cfg.ID}
	}
	if cfg.Member != "" {
		p.members = []string{cfg.Member}
	}
	return p
}

// detectType guesses the LDAP server product, such as Active Directory or OpenLDAP, from the server's root
// DSE (RFC 4512 §5.1). It returns "" if the product is unknown.
func (d *Directory) detectType(ctx context.Context) (kind string) {
	_ = d.do(ctx, search, func(c *conn, deadline time.Time) error { // the result is only advice
		c.resetLimits(deadline)
		result, err := c.Search(&ldap.SearchRequest{
			Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)",
			Attributes: []string{"vendorName", "objectClass", "forestFunctionality", "ipaDomainLevel"},
		})
		if err != nil || len(result.Entries) != 1 {
			return err
		}
		root := result.Entries[0]
		switch vendor := root.GetEqualFoldAttributeValue("vendorName"); {
		case strings.Contains(vendor, "Samba"):
			kind = Samba
		case root.GetEqualFoldAttributeValue("forestFunctionality") != "":
			kind = ActiveDirectory
		case root.GetEqualFoldAttributeValue("ipaDomainLevel") != "":
			kind = FreeIPA
		case strings.Contains(vendor, "389"):
			kind = DS389
		case slices.Contains(root.GetEqualFoldAttributeValues("objectClass"), "OpenLDAProotDSE"):
			kind = OpenLDAP
		}
		return nil
	})
	return kind
}
