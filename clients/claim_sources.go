package clients

import (
	"encoding/json"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	maxMemberships    = 256      // roles, or groups, of a client
	maxAttributeBytes = 16 << 10 // of all attributes of a client
	maxAddedAudiences = 16
)

// checkClaimSettings validates the client's claim rules, attributes and extra audiences.
func (r *Registration) checkClaimSettings() error {
	size := 0
	for _, a := range attributesTo(r.Attributes) {
		size += proto.Size(a)
		switch value := string(a.GetJson()); {
		case !ValidClaimName(a.GetName()):
			return fieldErrorf("attributes", "a claim name must have 1 to %d printable ASCII characters without spaces, quotes or backslashes", maxClaimName)
		case value == "null" || len(value) > MaxClaimBytes || !ValidClaimValue(value):
			return errClaimValue("attributes", a.GetName())
		case size > maxAttributeBytes:
			return fieldErrorf("attributes", "the attributes have more than %d bytes; use fewer or shorter ones", maxAttributeBytes)
		}
	}

	if err := CheckClaims(r.ClaimRules); err != nil {
		return err
	}
	return CheckAudiences("extra_audiences", r.ExtraAudiences)
}

// CheckAudiences validates the audiences that a scope or a client adds to tokens. The error is a
// *validation.FieldError.
func CheckAudiences(field string, audiences []string) error {
	for i, audience := range audiences {
		if i == maxAddedAudiences || !oauth.ValidAudience(audience) || oauth.HasAudience(audiences[:i], audience) {
			return fieldErrorf(field, "at most %d different names or URIs without fragment, in printable ASCII without spaces or quotes", maxAddedAudiences)
		}
	}
	return nil
}

// checkClaimReferences refuses roles, groups and extra audiences that would give nothing. Those that the client had
// before block no other change.
func checkClaimReferences(v *state.View, c, old *state.Client) error {
	for _, audience := range c.GetExtraAudiences() {
		if !oauth.HasAudience(c.GetResources(), audience) && !slices.Contains(old.GetExtraAudiences(), audience) {
			return fieldErrorf("extra_audiences", "%.200s is not among the client's resources; add it there too", audience)
		}
	}

	isRole := func(name string) bool { return v.Role(c.GetTenant(), name) != nil }
	if err := checkMemberships("roles", c.GetRoles(), old.GetRoles(), isRole); err != nil {
		return err
	}
	isGroup := func(name string) bool { return v.Group(c.GetTenant(), name) != nil }
	return checkMemberships("groups", c.GetGroups(), old.GetGroups(), isGroup)
}

func checkMemberships(field string, names, before []string, exists func(string) bool) error {
	for i, name := range names {
		switch {
		case i == maxMemberships:
			return fieldErrorf(field, "at most %d", maxMemberships)
		case slices.Contains(names[:i], name) || len(name) > 255:
			return fieldErrorf(field, "each name must have 1 to 255 bytes and appear only once")
		case !exists(name) && !slices.Contains(before, name):
			return fieldErrorf(field, "%q does not exist; create it first", name)
		}
	}
	return nil
}

// addsClaims reports whether an update adds a claim rule, or anything else that only an approved client's tokens get.
func addsClaims(old, next *state.Client) bool {
	return addsRecord(next.GetClaimRules(), old.GetClaimRules()) || addsRecord(next.GetAttributes(), old.GetAttributes()) ||
		addsItem(next.GetRoles(), old.GetRoles()) || addsItem(next.GetGroups(), old.GetGroups()) ||
		addsItem(next.GetExtraAudiences(), old.GetExtraAudiences()) ||
		next.GetAccessTokenProfile() == ProfileKeycloak && old.GetAccessTokenProfile() != ProfileKeycloak
}

func addsItem(now, before []string) bool {
	return slices.ContainsFunc(now, func(s string) bool { return !slices.Contains(before, s) })
}

func addsRecord[M proto.Message](now, before []M) bool {
	return slices.ContainsFunc(now, func(m M) bool {
		return !slices.ContainsFunc(before, func(other M) bool { return proto.Equal(m, other) })
	})
}

func attributesTo(values map[string]json.RawMessage) (attributes []*state.Attribute) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		attributes = append(attributes, &state.Attribute{Name: name, Json: []byte(normalizeJSON(values[name]))})
	}
	return attributes
}

func attributesFrom(attributes []*state.Attribute) map[string]json.RawMessage {
	if len(attributes) == 0 {
		return nil
	}
	values := make(map[string]json.RawMessage, len(attributes))
	for _, a := range attributes {
		values[a.GetName()] = a.GetJson()
	}
	return values
}
