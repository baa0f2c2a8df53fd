package fsm

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
)

// fieldRule says which value a field gets if the backup and the running cluster disagree. Whatever the rule, the
// result allows nothing that the running cluster refuses.
type fieldRule uint8

const (
	keepNewer    fieldRule = iota // the running value; the default, so that a new field is safe
	keepQuietly                   // the running value of bookkeeping, which the report leaves out
	takeOlder                     // the backup's value, for what only describes a record
	takeEither                    // a restriction holds if either side has it
	takeBoth                      // a permission holds if both sides have it
	takeCommon                    // the items of a list that both sides have
	takeOverlap                   // the same, but the running list if there are none: an empty list may allow more
	takeShortest                  // the shorter lifetime, but the running one if either is the default
	takeByField                   // a message whose fields have their own rules
)

func ruleOf(f protoreflect.FieldDescriptor) fieldRule {
	switch f.Name() {
	case "generation", "created_at", "updated_at", "used_at", "granted_at", "fetched_at", "counter", "unused_until", "key_binding",
		"longest_lifetime", "longest_access_lifetime", "longest_session", "sessions_after", "sessions_head", "link_version",
		"password_changed_at", "key", "email_key", "lease", "idle_before", "unlinked_until",
		"last_import", "former_outage", "switch_over", "key_set", "alg_changes", "tokens_after", "former_claims",
		"former_handover", "suspended", "disabled_by", "proved_at", "restored":
		return keepQuietly
	case "display_name", "description":
		return takeOlder
	case "disabled", "keys_off", "require_par", "require_pkce", "assigned_only", "refuse_unknown_scopes":
		return takeEither
	case "access_token_lifetime", "user_access_token_lifetime", "refresh_token_lifetime", "refresh_idle_lifetime", "id_token_lifetime",
		"offline_token_lifetime", "offline_idle_lifetime", "session_lifetime", "session_idle_lifetime":
		return takeShortest
	}
	switch f.Parent().Name() + "." + f.Name() {
	case "Client.name", "Client.uri", "Client.logo_uri", "Client.policy_uri", "Client.tos_uri", "Client.contacts", "Client.software_version",
		"User.name", "User.given_name", "User.family_name", "User.locale", "Application.name", "Tenant.branding",
		"TenantSettings.password_help_text", "IdentityProvider.order":
		return takeOlder
	case "Client.skip_consent", "Client.introspect_any", "Client.introspect_audience", "Client.exchange_impersonation",
		"TenantSettings.operates_cluster", "RegistrationPolicy.open", "TrustedIssuer.token_exchange":
		return takeBoth
	case "User.roles", "User.groups", "User.entitlements", "Group.roles", "Scope.includes", "Application.groups", "Application.shares",
		"Client.shared_with", "Client.exchange_subjects", "Client.allowed_origins", "TenantSettings.scope_patterns",
		"Client.roles", "Client.groups", "Client.extra_audiences", "Scope.audiences", "API.given_scopes",
		"Consent.scopes", "Consent.scopes_with_details", "Consent.resources", "Consent.claims", "TenantSettings.redirect_schemes":
		return takeCommon
	case "Client.scopes", "Client.only_roles", "Client.redirect_uris", "Client.post_logout_redirect_uris", "Scope.roles", "ServiceProvider.roles",
		"TrustedIssuer.clients", "TrustedIssuer.scopes", "IdentityProvider.clients", "CrossAppRule.scopes",
		"CrossAppRule.roles", "CrossAppRule.groups":
		return takeOverlap
	case "Tenant.settings", "TenantSettings.registration":
		return takeByField
	}
	return keepNewer
}

// mergeFields returns a new record that combines two versions of a record by the rules of its fields.
func mergeFields[M proto.Message](backup, running M) M {
	merged := cloneOf(running)
	revertFields(merged.ProtoReflect(), backup.ProtoReflect())
	return merged
}

// withEndings returns the record for an exact restore: the backup's, in which what was revoked or used up is as in the merged one.
// Those are no settings, and the report leaves them out. Both records may be nil pointers.
func withEndings(backup, merged proto.Message) proto.Message {
	if !exists(backup) {
		return backup
	}
	record := proto.Clone(backup)
	switch m := record.(type) {
	case *state.RefreshFamily:
		return merged
	case *state.Tenant:
		newer := merged.(*state.Tenant)
		m.SessionsAfter, m.SessionsHead = max(m.SessionsAfter, newer.GetSessionsAfter()), max(m.SessionsHead, newer.GetSessionsHead())
	case *state.User:
		newer := merged.(*state.User)
		m.SessionsAfter, m.SessionsHead = max(m.SessionsAfter, newer.GetSessionsAfter()), max(m.SessionsHead, newer.GetSessionsHead())
		if m.Disabled {
			m.DisabledBy = append(m.DisabledBy, without(newer.GetDisabledBy(), m.DisabledBy)...)
		}
	case *state.Application:
		if newer := merged.(*state.Application); newer != nil { // so that the restore sees a suspension begin or end
			m.Suspended = newer.GetSuspended()
		}
	case *state.Credential:
		if used := merged.(*state.Credential).GetCounter(); m.Kind == state.KindRecovery { // a bit for each code
			m.Counter |= used
		} else {
			m.Counter = max(m.Counter, used)
		}
	}
	return record
}

func revertFields(merged, backup protoreflect.Message) {
	fields := merged.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		older, newer := backup.Get(f), merged.Get(f)
		if older.Equal(newer) {
			continue
		}
		switch rule := ruleOf(f); rule {
		case takeOlder:
			merged.Clear(f)
			if backup.Has(f) {
				merged.Set(f, older)
			}
		case takeEither, takeBoth:
			merged.Set(f, protoreflect.ValueOfBool(rule == takeEither))
		case takeCommon, takeOverlap:
			common := merged.NewField(f)
			for _, item := range itemsOf(newer.List()) {
				if slices.ContainsFunc(itemsOf(older.List()), item.Equal) {
					common.List().Append(item)
				}
			}
			if rule == takeCommon || common.List().Len() > 0 {
				merged.Set(f, common)
			}
		case takeShortest:
			if 0 < older.Int() && older.Int() < newer.Int() {
				merged.Set(f, older)
			}
		case takeByField:
			revertFields(merged.Mutable(f).Message(), older.Message())
		}
	}
}

func itemsOf(list protoreflect.List) []protoreflect.Value {
	items := make([]protoreflect.Value, list.Len())
	for i := range items {
		items[i] = list.Get(i)
	}
	return items
}

// changedFields returns the names of the fields in which two records differ, without bookkeeping.
func changedFields(a, b protoreflect.Message) (names []string) {
	fields := a.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case a.Has(f) == b.Has(f) && a.Get(f).Equal(b.Get(f)), ruleOf(f) == keepQuietly:
		case ruleOf(f) == takeByField:
			for _, name := range changedFields(a.Get(f).Message(), b.Get(f).Message()) {
				names = append(names, string(f.Name())+"."+name)
			}
		default:
			names = append(names, string(f.Name()))
		}
	}
	return names
}

// setField sets a field of a record, and reports whether the record has such a field.
func setField(record proto.Message, name protoreflect.Name, value any) bool {
	m := record.ProtoReflect()
	f := m.Descriptor().Fields().ByName(name)
	if f != nil {
		m.Set(f, protoreflect.ValueOf(value))
	}
	return f != nil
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

// exists reports whether record is not a nil pointer.
func exists(record proto.Message) bool { return record.ProtoReflect().IsValid() }
