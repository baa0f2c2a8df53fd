package apply

import (
	"fmt"
	"slices"
	"strings"
)

// adminOnlyLimits lists the members with which an administrator limits a client that somebody else describes.
var adminOnlyLimits = strings.Fields(`only_roles resources access_token_lifetime user_access_token_lifetime id_token_lifetime
	refresh_token_lifetime refresh_token_idle_lifetime offline_token_lifetime offline_token_idle_lifetime identity_provider`)

// userSources lists the kinds from which users come without anybody creating them.
var userSources = []string{"UserStore", "IdentityProvider", kindRealm}

// listLostRestrictions names the restrictions on one tenant's objects that the export leaves out. Such an object may
// well come back in another cluster, as a client does whose ID is the URL of its document.
func listLostRestrictions(all []*candidate) (lost []string) {
	var source *candidate
	for _, c := range all {
		if limits := c.listLimits(); c.isLeftOut() && len(limits) > 0 {
			lost = append(lost, fmt.Sprintf("%s %s", c.target, strings.Join(limits, " and ")))
		}
		if c.kind.name == kindAPI && c.raw["unconfirmed"] == true {
			lost = append(lost, fmt.Sprintf("%s waits for a confirmation; an administrator who creates it from these files puts in force all that they say", c.target))
		}
		if slices.Contains(userSources, c.kind.name) {
			source = c
		}
	}
	if source != nil {
		lost = append(lost, fmt.Sprintf("which users of tenant %s are disabled, although they can come from %s", formatValue(source.tenant), source.target))
	}
	return lost
}

// nameLostSubjects says that the export lacks the owners of subjects, if several issuers could ask for the same one.
func (s *selection) nameLostSubjects() {
	if s.issuers > 1 {
		line := fmt.Sprintf("which issuer of tenant %s each subject belongs to; in another cluster the first one gets it, "+
			"so repeat each 'keyraft trusted-issuer assign'", formatValue(s.tenant))
		s.export.Restrictions = append(s.export.Restrictions, line)
	}
}

// listLimits says how an administrator has restricted the object.
func (c *candidate) listLimits() (limits []string) {
	switch {
	case c.kind.name == kindAgent && c.raw["status"] == "stopped":
		limits = append(limits, "is stopped")
	case c.kind.name != kindAgent && c.raw["enabled"] == false:
		limits = append(limits, "is disabled")
	}
	if c.raw["client_id_metadata_document"] != true && c.raw["self_registered"] != true && c.raw["shared_by"] == nil {
		return limits
	}
	for _, member := range adminOnlyLimits {
		if !isEmpty(c.raw[member]) {
			limits = append(limits, "has "+member)
		}
	}
	return limits
}

// hasNoKeyManager reports whether the object is an API whose key managers have all been deleted.
func (c *candidate) hasNoKeyManager() bool {
	managers, isList := c.raw["key_managers"].([]any)
	return c.kind.name == kindAPI && isList && len(managers) == 0
}
