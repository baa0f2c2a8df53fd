package fsm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// RestoreField is one difference between two versions of a record. A list has Added and Removed, any other field From and To,
// and a secret no value at all.
type RestoreField struct {
	Name           string
	From, To       string
	Added, Removed []string
	Secret         bool
	GivesAccess    bool // it may
}

// fieldSet lists fields by name, or as Message.name.
type fieldSet []string

func (set fieldSet) has(f protoreflect.FieldDescriptor) bool {
	return slices.Contains(set, string(f.Name())) || slices.Contains(set, string(f.Parent().Name()+"."+f.Name()))
}

var (
	// The state machine keeps these about the past, which no restore undoes. A number keeps the higher value.
	highWaterMarks = fieldSet(strings.Fields(`longest_lifetime longest_access_lifetime longest_session sessions_after sessions_head
		link_version idle_before unmarked_until tokens_after proved_at`))
	presentState = fieldSet(strings.Fields(`unused_until lease former_outage switch_over key_set
		Application.suspended`))
	// These change by themselves, or with another field.
	unlistedFields = slices.Concat(highWaterMarks, presentState, strings.Fields(`generation created_at updated_at used_at granted_at
		fetched_at counter password_changed_at reset_hash reset_until key email_key disabled_by restored last_import alg_changes
		normal_audience assigned_scopes store_roles store_groups mapped_roles mapped_by stopped_at stop_reason head seq until attempts
		client_generation registration_token_key secret_replaced_at reset_at copied_from`))

	// Bytes are secret too, unless they are in publicBytes.
	secretTexts = fieldSet(strings.Fields(`password secrets sealed client_secret bearer_token bind_password keytab software_statement`))
	publicBytes = fieldSet(strings.Fields(`json jwks metadata certificates ca_certificates client_certificate authorities former_keys`))

	// Any change may give access, but for those that these sets rule out.
	descriptions = fieldSet(strings.Fields(`display_name description given_name family_name locale branding logo_uri policy_uri tos_uri
		contacts software_version password_help_text Client.name Client.uri User.name Application.name APIKey.name Credential.name
		IdentityProvider.order API.address API.title Branding.name accent background`))
	restrictions = fieldSet(strings.Fields(`disabled suspended keys_off require_par require_pkce require_request_object dpop_bound tls_bound
		tokens_off disabled_by_admin assigned_only refuse_unknown_scopes second_factor must_change_password sandbox_only signed_up`))
	permissions = fieldSet(strings.Fields(`skip_consent introspect_any introspect_audience exchange_impersonation operates_cluster open
		token_exchange provision make_developers make_partners API.partners public_docs link_email trust_email email_verified
		every_key_manager all_users allow_cookies`))
	// A shorter list of these allows less, also an empty one.
	rightLists = fieldSet(strings.Fields(`User.roles User.groups entitlements Group.roles includes Application.groups shares shared_with
		Client.roles Client.groups redirect_uris post_logout_redirect_uris allowed_origins exchange_subjects extra_audiences hosts
		Consent.scopes Consent.resources Consent.claims Terms.scopes`))
	// A shorter list of these allows less, but an empty one may allow all.
	limitLists = fieldSet(strings.Fields(`Client.scopes ApplicationKey.scopes grant_types response_types only_roles Scope.roles
		ServiceProvider.roles clients TrustedIssuer.scopes CrossAppRule.scopes`))
)

// keepBookkeeping gives a record of the backup what the state machine has noted in its newest version.
func keepBookkeeping(record, newest protoreflect.Message) {
	fields := record.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if presentState.has(f) || highWaterMarks.has(f) && numberOf(newest.Get(f)) > numberOf(record.Get(f)) {
			copyFields(record, newest, f.Name())
		}
	}
}

func numberOf(v protoreflect.Value) int64 {
	if n, ok := v.Interface().(uint64); ok {
		return int64(n)
	}
	return v.Int()
}

func copyFields(to, from protoreflect.Message, names ...protoreflect.Name) {
	for _, name := range names {
		f := to.Descriptor().Fields().ByName(name)
		if to.Clear(f); from.Has(f) {
			to.Set(f, from.Get(f))
		}
	}
}

// diffRecords returns the differences between two versions of a record, without bookkeeping.
func diffRecords(from, to proto.Message) []RestoreField {
	return diffMessages("", from.ProtoReflect(), to.ProtoReflect())
}

func diffMessages(prefix string, from, to protoreflect.Message) (all []RestoreField) {
	fields := from.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if unlistedFields.has(f) || from.Has(f) == to.Has(f) && from.Get(f).Equal(to.Get(f)) {
			continue
		}
		change := RestoreField{Name: prefix + string(f.Name())}
		switch {
		case isSecret(f):
			change.Secret = true
		case f.IsList():
			a, b := formatItems(f, from), formatItems(f, to)
			if change.Added, change.Removed = without(b, a), without(a, b); len(change.Added)+len(change.Removed) == 0 {
				change.Secret = slices.Equal(a, b) // or else they differ in their order
				if !change.Secret {
					change.From, change.To = strings.Join(a, ", "), strings.Join(b, ", ")
				}
			}
		case f.Message() != nil:
			all = append(all, diffMessages(change.Name+".", from.Get(f).Message(), to.Get(f).Message())...)
			continue
		default:
			change.From, change.To = formatField(f, from), formatField(f, to)
		}
		change.GivesAccess = mayGiveAccess(f, from.Get(f), to.Get(f), change)
		all = append(all, change)
	}
	return all
}

func mayGiveAccess(f protoreflect.FieldDescriptor, from, to protoreflect.Value, change RestoreField) bool {
	switch {
	case descriptions.has(f):
		return false
	case restrictions.has(f):
		return !to.Bool()
	case permissions.has(f):
		return to.Bool()
	case rightLists.has(f):
		return len(change.Added) > 0
	case limitLists.has(f):
		return len(change.Added) > 0 || to.List().Len() == 0
	case strings.HasSuffix(string(f.Name()), "_lifetime"): // 0 is a default
		return to.Int() == 0 || to.Int() > from.Int()
	}
	return true
}

func isSecret(f protoreflect.FieldDescriptor) bool {
	return secretTexts.has(f) || f.Kind() == protoreflect.BytesKind && !publicBytes.has(f)
}

func formatField(f protoreflect.FieldDescriptor, m protoreflect.Message) string {
	switch {
	case f.IsList():
		return strings.Join(formatItems(f, m), ",")
	case f.HasPresence() && !m.Has(f):
		return ""
	case strings.HasSuffix(string(f.Name()), "_lifetime") && !m.Has(f):
		return "default"
	}
	return formatItem(f, m.Get(f))
}

func formatItems(f protoreflect.FieldDescriptor, m protoreflect.Message) (items []string) {
	list := m.Get(f).List()
	for i := range list.Len() {
		items = append(items, formatItem(f, list.Get(i)))
	}
	return items
}

// formatItem leaves out the secrets within a message, and shows a key or a certificate by the start of its SHA-256.
func formatItem(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch value := v.Interface().(type) {
	case protoreflect.Message:
		var parts []string
		fields := value.Descriptor().Fields()
		for i := range fields.Len() {
			if inner := fields.Get(i); value.Has(inner) && !isSecret(inner) {
				parts = append(parts, string(inner.Name())+"="+formatField(inner, value))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case []byte:
		if len(value) == 0 || f.Name() == "json" {
			return string(value)
		}
		return fmt.Sprintf("sha256:%.4x", sha256.Sum256(value))
	}
	return v.String()
}

// setField sets a field of a record, if the record has such a field.
func setField(record proto.Message, name protoreflect.Name, value any) {
	if f := record.ProtoReflect().Descriptor().Fields().ByName(name); f != nil {
		record.ProtoReflect().Set(f, protoreflect.ValueOf(value))
	}
}

// firstText returns the first of the named string fields that the record has set, or "".
func firstText(record proto.Message, names ...protoreflect.Name) string {
	m := record.ProtoReflect()
	for _, name := range names {
		if f := m.Descriptor().Fields().ByName(name); f != nil && f.Kind() == protoreflect.StringKind && m.Has(f) {
			return m.Get(f).String()
		}
	}
	return ""
}
