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
	record := recordOf(m)
	if record == nil || c.Kind() == command.KindReplaceKeys || c.Kind() == command.KindPutScimGroup { // they change several records
		record = m
	}
	r.Tenant = stringField(record, "tenant")
	r.Target = firstStringField(record, "id", "name", "issuer", "entity_id", "username", "target", "client_id", "key_id", "user", "api")
	if strings.HasPrefix(kind, "tenant") { // a tenant has no log before its creation or after its deletion
		r.Tenant = ""
	}
	before := storedRecord(v, kind, r.Tenant, r.Target, record)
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
		m := c.ProtoReflect()
		if record := recordOf(m); record != nil {
			id = stringField(record, "user")
		}
		id = cmp.Or(id, stringField(m, "user"))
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

// recordOf returns the record, such as a client or user, that the Raft command m carries. It takes the first
// non-repeated message field that is set, and returns nil if there is none.
func recordOf(m protoreflect.Message) protoreflect.Message {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); f.Message() != nil && !f.IsList() && m.Has(f) {
			return m.Get(f).Message()
		}
	}
	return nil
}

func stringField(m protoreflect.Message, name protoreflect.Name) string {
	f := m.Descriptor().Fields().ByName(name)
	if f == nil || f.Kind() != protoreflect.StringKind || f.IsList() {
		return ""
	}
	return m.Get(f).String()
}

func firstStringField(m protoreflect.Message, names ...protoreflect.Name) string {
	for _, name := range names {
		if s := stringField(m, name); s != "" {
			return s
		}
	}
	return ""
}

// storedRecord returns the stored record of the given kind (such as "client") and ID, or nil if there is
// none. If the lookup also needs a parent ID, such as a credential's user, it reads it from command c.
func storedRecord(v *state.View, kind, tenant, id string, c protoreflect.Message) proto.Message {
	switch kind {
	case "client", "document client":
		return messageIfFound(v.Client(tenant, id))
	case "agent":
		if _, isClient := c.Interface().(*state.Client); isClient { // a stop names the agent, but carries no record
			return messageIfFound(v.Client(tenant, id))
		}
	case "tenant":
		return messageIfFound(v.Tenant(id))
	case "gateway":
		return messageIfFound(v.Gateway(id))
	case "role":
		return messageIfFound(v.Role(tenant, id))
	case "scim source":
		return messageIfNoError(v.ScimSource(tenant, id))
	case "scim group":
		if group := v.Group(tenant, id); group != nil {
			return &command.PutScimGroup{Name: id, Scim: group.GetScim()}
		}
	case "group":
		return messageIfFound(v.Group(tenant, id))
	case "scope":
		return messageIfFound(v.Scope(tenant, id))
	case "trusted issuer":
		return messageIfFound(v.TrustedIssuer(tenant, id))
	case "cross app rule":
		return messageIfNoError(v.CrossAppRule(tenant, id))
	case "plan":
		return messageIfNoError(v.Plan(tenant, id))
	case "webhook":
		if found, _ := v.Webhook(tenant, id); found != nil && c.Descriptor().Name() != "ReplayWebhook" { // a replay changes no setting
			return found
		}
	case "ownership":
		return messageIfNoError(v.Ownership(tenant, id))
	case "key manager":
		return messageIfFound(v.KeyManager(tenant, id))
	case "user":
		return messageIfNoError(v.User(tenant, id))
	case "api":
		return messageIfNoError(v.API(tenant, id))
	case "subscription":
		return messageIfNoError(v.Subscription(tenant, stringField(c, "api"), stringField(c, "holder")))
	case "application":
		return messageIfNoError(v.Application(tenant, id))
	case "application key":
		return messageIfNoError(v.ApplicationKey(tenant, stringField(c, "application"), id))
	case "pending change":
		return messageIfFound(v.PendingChange(tenant, stringField(c, "application"), id))
	case "credential":
		return messageIfNoError(v.Credential(tenant, stringField(c, "user"), id))
	case "user store":
		return messageIfFound(v.UserStore(tenant, id))
	case "kerberos realm":
		return messageIfFound(v.KerberosRealm(tenant, id))
	case "identity provider":
		return messageIfFound(v.IdentityProvider(tenant, id))
	case "service provider":
		return messageIfFound(v.ServiceProvider(tenant, id))
	}
	return nil
}

func messageIfFound(m proto.Message) proto.Message {
	if !m.ProtoReflect().IsValid() { // a nil pointer
		return nil
	}
	return m
}

func messageIfNoError(m proto.Message, err error) proto.Message {
	if err != nil {
		return nil
	}
	return messageIfFound(m)
}

// omittedFields lists the record fields that audit rows leave out, because they are redundant or internal.
var omittedFields = map[protoreflect.Name]bool{
	"tenant": true, "generation": true, "created_at": true, "updated_at": true, "expect": true, "sessions_head": true,
	"email_keys": true, "key_set": true, "alg_changes": true, "progress": true,
}

// redactedFields converts a record to a map for JSON encoding, with secrets redacted.
func redactedFields(m protoreflect.Message) map[string]any {
	out := map[string]any{}
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case omittedFields[f.Name()]:
		case isSecretField(f):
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
		if isSecretField(f) && next.Has(f) && !value.Equal(next.Get(f)) {
			after[string(f.Name())] = "replaced"
		}
		return true
	})
}

// isSecretField reports whether a field holds a secret, such as a password or a token. A switch with such a name holds none.
func isSecretField(f protoreflect.FieldDescriptor) bool {
	if f.Kind() == protoreflect.BoolKind {
		return false
	}

	name := f.Name()
	return name == "keytab" || name == "phc" ||
		strings.HasSuffix(string(name), "password") || strings.HasSuffix(string(name), "secret") || strings.HasSuffix(string(name), "_token")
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
	case f.Kind() == protoreflect.StringKind && f.Name() == "sealed":
		return fingerprint([]byte(value.String()))
	}
	return value.Interface()
}

// fingerprint returns the length and a short hash of b. It shows that a value changed without revealing it.
func fingerprint(b []byte) string {
	sum := sha256.Sum256(b)
	return fmt.Sprintf("%d bytes, %x", len(b), sum[:4])
}
