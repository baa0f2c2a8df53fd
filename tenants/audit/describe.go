package audit

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// describeCommand builds the audit row for c. Action and kind come from the command's name (PutClient gives
// "put" and "client"). The new values come from c and the old values from v.
func describeCommand(v *state.View, c command.Command) row {
	switch c := c.(type) {
	case *command.Undelete:
		return describeBinChange(v, "undelete", c.GetTenant(), c.GetRecordKind(), c.GetId())
	case *command.Purge:
		return describeBinChange(v, "purge", c.GetTenant(), c.GetRecordKind(), c.GetId())
	}

	m := c.ProtoReflect()
	action, kind := splitCommandName(string(m.Descriptor().Name()))
	if rest, ok := strings.CutPrefix(kind, "off "); ok {
		action, kind = action+" off", rest
	}
	r := row{Action: action, Kind: kind}

	record := m
	changesSeveral := c.Kind() == command.KindReplaceKeys || c.Kind() == command.KindPutScimGroup
	if carried := command.RecordOf(c); carried != nil && action != "delete" && !changesSeveral {
		record = carried.ProtoReflect()
	}
	r.Tenant = stringField(record, "tenant")
	r.Target = targetOf(record)
	if strings.HasPrefix(kind, "tenant") { // a tenant has no log before its creation or after its deletion
		r.Tenant = ""
	}

	before := storedRecord(v, c)
	switch {
	case action == "put" && before == nil:
		r.Action = "create"
	case action == "put":
		r.Action = "update"
	}
	if before != nil {
		r.Before = redactedFields(before.ProtoReflect())
	}

	switch { // use the names that readers of the log search for
	case kind == "user" && before != nil:
		r.Target = stringField(before.ProtoReflect(), "username")
	case kind == "user":
		r.Target = stringField(record, "username")
	case action == "revoke":
		r.Kind = stringField(record, "target_kind")
	}

	if name := nameOfTarget(v, c, record, before); name != r.Target {
		r.TargetName = name
	}
	if verb := closerVerb(c, before); verb != "" {
		r.Action, r.Change = verb, r.Action
	}

	if action != "delete" {
		r.After = redactedFields(record)
		markReplacedSecrets(r.After, before, record)
	}
	if deletion, ok := c.(interface{ GetPurge() bool }); ok && deletion.GetPurge() {
		r.After = map[string]any{"purged": true}
	}

	if put, ok := c.(*command.PutAPI); ok {
		created := &command.PutAPI{NewScopes: put.GetNewScopes(), NewRoles: put.GetNewRoles(), Confirm: put.GetConfirm()}
		maps.Copy(r.After, redactedFields(created.ProtoReflect()))
	}
	if put, ok := c.(*command.PutUser); ok {
		maps.Copy(r.After, redactedFields((&command.PutUser{Credentials: put.GetCredentials()}).ProtoReflect()))
	}
	if put, ok := c.(*command.PutSubscription); ok {
		r.After["state"] = put.GetSubscription().State()
		if old, ok := before.(*state.Subscription); ok {
			r.Before["state"] = old.State()
		}
	}

	for name, value := range r.Before { // keep only the fields that changed
		if other, ok := r.After[name]; ok && reflect.DeepEqual(value, other) {
			delete(r.Before, name)
			delete(r.After, name)
		}
	}
	return r
}

// describeBinChange names a record in the bin as the row of its deletion does.
func describeBinChange(v *state.View, action, tenant, kind, id string) row {
	r := row{Tenant: tenant, Action: action, Kind: strings.ReplaceAll(kind, "-", " "), Target: id}
	if e, _ := v.BinEntry(tenant, kind, id); e.GetUser() != nil {
		r.Target = e.GetName()
	} else if name := cmp.Or(e.GetApi().GetTitle(), e.GetKeyManager().GetDisplayName(), e.GetIdentityProvider().GetDisplayName(),
		e.GetName()); name != id {
		r.TargetName = name
	}
	return r
}

// affectedUser returns the name of the user whose tokens, session, consent or credential c changes. The
// command itself has only the user's ID. The result is "" if c concerns no user.
func affectedUser(v *state.View, c command.Command, tenant string) string {
	var id string
	switch c := c.(type) {
	case *command.Revoke:
		if c.GetTargetKind() != "subject" || c.GetKeyManager() != "" {
			return ""
		}
		user, _ := v.UserBySubject(tenant, c.GetTarget()) // a subject need not be a user
		return user.GetUsername()
	case *command.EndSession:
		session, _ := v.Session(tenant, c.GetId()) // it may have ended
		id = session.GetUser()
	default:
		if record := command.RecordOf(c); record != nil {
			id = stringField(record.ProtoReflect(), "user")
		}
		id = cmp.Or(id, stringField(c.ProtoReflect(), "user"))
	}
	if id == "" {
		return ""
	}
	user, _ := v.User(tenant, id) // it may have been deleted
	return user.GetUsername()
}

// splitCommandName splits a command's name into its verb and the rest: "DeleteKeyManager" gives "delete" and
// "key manager".
func splitCommandName(name string) (verb, rest string) {
	var b strings.Builder
	for i, c := range name {
		if i > 0 && unicode.IsUpper(c) && !unicode.IsUpper(rune(name[i-1])) {
			b.WriteByte(' ')
		}
		b.WriteRune(unicode.ToLower(c))
	}
	verb, rest, _ = strings.Cut(b.String(), " ")
	if rest == "" {
		return verb, verb
	}
	return verb, rest
}

func stringField(m protoreflect.Message, name protoreflect.Name) string {
	f := m.Descriptor().Fields().ByName(name)
	if f == nil || f.Kind() != protoreflect.StringKind || f.IsList() {
		return ""
	}
	return m.Get(f).String()
}

// targetOf returns what people call a record, or the object of a command.
func targetOf(m protoreflect.Message) string {
	if f := m.Descriptor().Fields().ByName("name"); f != nil && state.ClassOf(f).KeyPart && m.Has(f) { // its ID is internal
		return m.Get(f).String()
	}

	for _, name := range []protoreflect.Name{"id", "name", "issuer", "entity_id", "username", "target", "client_id", "key_id", "user", "api"} {
		if s := stringField(m, name); s != "" {
			return s
		}
	}
	return ""
}

// storedRecord returns the record that c replaces or deletes, or nil if there is none.
func storedRecord(v *state.View, c command.Command) proto.Message {
	var key proto.Message
	switch c := c.(type) {
	case *command.PutScimGroup:
		group := v.Group(c.GetTenant(), c.GetName())
		if group == nil {
			return nil
		}
		return &command.PutScimGroup{Name: c.GetName(), Scim: group.GetScim()}
	case *command.DeleteTrustedIssuer:
		key = &state.TrustedIssuer{Tenant: c.GetTenant(), Name: c.GetIssuer()}
	case *command.RevokeApplicationKey:
		key = &state.ApplicationKey{Tenant: c.GetTenant(), Application: c.GetApplication(), Id: c.GetKeyId()}
	default:
		key = cmp.Or(deletedKey(c.ProtoReflect()), command.RecordOf(c))
	}
	if key == nil {
		return nil
	}

	stored, _ := v.StoredVersion(key)
	return stored
}

// deletedKey returns a record with only the key of what a command deletes: for DeletePlan, a Plan with the command's tenant and
// name. It returns nil for other commands.
func deletedKey(c protoreflect.Message) proto.Message {
	name, isDeletion := strings.CutPrefix(string(c.Descriptor().Name()), "Delete")
	if !isDeletion {
		return nil
	}
	fullName := state.File_fsm_state_options_proto.Package().Append(protoreflect.Name(name))
	recordType, err := protoregistry.GlobalTypes.FindMessageByName(fullName)
	if err != nil { // it is not named after a record
		return nil
	}

	key := recordType.New()
	for _, f := range state.KeyFields(key.Descriptor()) {
		key.Set(f, protoreflect.ValueOfString(stringField(c, f.Name())))
	}
	return key.Interface()
}

// redactedFields converts a record to a map for JSON encoding, with secrets redacted.
func redactedFields(m protoreflect.Message) map[string]any {
	out := map[string]any{}
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch class := state.ClassOf(f); {
		case class.Unaudited:
		case class.Secrecy == state.Secrecy_SECRET:
			out[string(f.Name())] = "set"
		case f.IsList():
			list := make([]any, value.List().Len())
			for i := range list {
				list[i] = redactedValue(f, value.List().Get(i))
			}
			out[string(f.Name())] = list
		default:
			out[string(f.Name())] = redactedValue(f, value)
		}
		return true
	})
	return out
}

// markReplacedSecrets notes in after which secrets differ between old, which may be nil, and next. They would
// otherwise read "set" on both sides, and count as unchanged.
func markReplacedSecrets(after map[string]any, old proto.Message, next protoreflect.Message) {
	if old == nil || old.ProtoReflect().Descriptor() != next.Descriptor() {
		return
	}
	old.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if state.ClassOf(f).Secrecy == state.Secrecy_SECRET && next.Has(f) && !value.Equal(next.Get(f)) {
			after[string(f.Name())] = "replaced"
		}
		return true
	})
}

func redactedValue(f protoreflect.FieldDescriptor, value protoreflect.Value) any {
	switch {
	case f.Kind() == protoreflect.MessageKind:
		out := redactedFields(value.Message())
		if tenant := stringField(value.Message(), "tenant"); tenant != "" { // not the row's tenant, but the tenant that something is shared with
			out["tenant"] = tenant
		}
		return out
	case f.Kind() == protoreflect.BytesKind: // hashes, sealed values, documents
		return fingerprint(value.Bytes())
	case f.Kind() == protoreflect.StringKind && state.ClassOf(f).Secrecy == state.Secrecy_CONCEALED:
		return fingerprint([]byte(value.String()))
	case f.FullName() == "keyraft.state.v1.Webhook.url":
		return HideURL(value.String())
	}
	return value.Interface()
}

// fingerprint returns the length and a short hash of b. It shows that a value changed without revealing it.
func fingerprint(b []byte) string {
	sum := sha256.Sum256(b)
	return fmt.Sprintf("%d bytes, %x", len(b), sum[:4])
}
