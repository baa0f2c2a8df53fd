package state

import (
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// IsApproved reports whether an administrator of the client's tenant has approved the client. Only approved
// clients can skip consent, introspect or exchange other clients' tokens, or set custom claims.
func (c *Client) IsApproved() bool { return c.GetApproval().GetBy() != "" }

// BelongsToApplication reports whether the OAuth client belongs to an application in the developer portal.
func (c *Client) BelongsToApplication() bool { return isApplicationID(c.GetApplication()) }

// isApplicationID reports whether s has the form of a generated application ID: "a" followed by 16 base32
// characters.
func isApplicationID(s string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyz234567"
	return len(s) == 17 && s[0] == 'a' && strings.Trim(s, letters) == ""
}

// SkipsConsent reports whether the client gets tokens without asking users for consent.
func (c *Client) SkipsConsent() bool { return c.GetSkipConsent() && c.IsApproved() }

// IsAudience reports whether audience, a value of a token's aud claim, is this client's ID. For a client
// shared by another tenant, it returns false until an administrator approves the client. That tenant chose
// the ID, and could have picked the audience of one of this tenant's APIs. A client by document also
// chose its ID, so it is never an audience.
func (c *Client) IsAudience(audience string) bool {
	return audience == c.GetId() && !c.HasDocument() && (c.GetSharedBy() == "" || c.IsApproved())
}

// FieldKind is the category of a Client field, such as one that grants access or a privilege. It determines
// how the field is copied when the client is shared with another tenant, and whether changing it needs an
// administrator's approval.
type FieldKind uint8

// The kinds of Client fields. Each field declares its kind in the protobuf option "sharing". The kind decides
// how the field is copied when the client is shared with another tenant.
const (
	FieldUnknown   = FieldKind(Sharing_UNDECIDED)
	FieldOfRow     = FieldKind(Sharing_ROW)
	FieldOfOwner   = FieldKind(Sharing_OWNER)
	FieldAccess    = FieldKind(Sharing_ACCESS)
	FieldPrivilege = FieldKind(Sharing_PRIVILEGE)
)

// clientFieldKinds returns the FieldKind of each Client field, in protobuf field order. A field's kind
// determines whether it is copied when the client is shared with another tenant.
var clientFieldKinds = sync.OnceValue(func() (kinds []FieldKind) {
	fields := (*Client)(nil).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		kinds = append(kinds, FieldKind(proto.GetExtension(fields.Get(i).Options(), E_Sharing).(Sharing)))
	}
	return kinds
})

// CopyFields copies into c those fields of `from` whose FieldKind is in kinds. The copy is shallow: both
// clients then use the same slices, so neither may be modified in place afterwards.
func (c *Client) CopyFields(from *Client, kinds ...FieldKind) {
	to, source := c.ProtoReflect(), from.ProtoReflect()
	EachClientField(func(f protoreflect.FieldDescriptor, kind FieldKind) {
		switch {
		case !slices.Contains(kinds, kind):
		case source.Has(f):
			to.Set(f, source.Get(f))
		default:
			to.Clear(f)
		}
	})
}

// EachClientField calls fn for every field of Client, in schema order. kind tells how the field is copied
// when the client is shared with another tenant.
func EachClientField(fn func(f protoreflect.FieldDescriptor, kind FieldKind)) {
	fields := (*Client)(nil).ProtoReflect().Descriptor().Fields()
	for i, kind := range clientFieldKinds() {
		fn(fields.Get(i), kind)
	}
}

// StringList returns a copy of the values of the repeated string field f.
func (c *Client) StringList(f protoreflect.FieldDescriptor) []string {
	list := c.ProtoReflect().Get(f).List()
	out := make([]string, list.Len())
	for i := range out {
		out[i] = list.Get(i).String()
	}
	return out
}

// IsWiderThan reports whether c has more access than old and therefore needs a new approval. That means new
// URIs, scopes, grants or resources, a change to a public client, or an emptied scope list. An empty scope
// list does not restrict the client's scopes.
func (c *Client) IsWiderThan(old *Client) bool {
	wider := c.GetAuthMethod() == "none" && old.GetAuthMethod() != "none" || c.LostAllScopes(old)
	now, before := c.ProtoReflect(), old.ProtoReflect()
	EachClientField(func(f protoreflect.FieldDescriptor, kind FieldKind) {
		switch {
		case kind != FieldAccess && f.Name() != "resources":
		case f.IsList():
			oldItems := old.StringList(f)
			wider = wider || slices.ContainsFunc(c.StringList(f), func(item string) bool { return !slices.Contains(oldItems, item) })
		default:
			wider = wider || !now.Get(f).Equal(before.Get(f))
		}
	})
	return wider
}

// LooksLike reports whether users see the same name, logo and links for both clients. An approval covers these.
func (c *Client) LooksLike(other *Client) bool {
	shown := func(c *Client) [5]string {
		return [...]string{c.GetName(), c.GetLogoUri(), c.GetUri(), c.GetPolicyUri(), c.GetTosUri()}
	}
	return shown(c) == shown(other)
}

// LostAllScopes reports whether old has scopes and c has none. This widens access, because a client without
// scopes may request all standard OpenID Connect scopes.
func (c *Client) LostAllScopes(old *Client) bool {
	return len(c.GetScopes()) == 0 && len(old.GetScopes()) > 0
}
