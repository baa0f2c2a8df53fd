package access

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
)

// Document is a JSON object whose members are not decoded yet.
type Document = map[string]json.RawMessage

// DropReadOnly lets a caller send back what it has read (ADR 42). It removes the read-only members from the
// request's JSON body. shown is the response that a GET gives now. writable is the type into which the body
// will be decoded. A member is read-only if the type of shown has it and the type of writable does not.
//
// The error is a 400 response if the body is malformed, or if the caller changed a read-only member.
func DropReadOnly(c *fasthttp.RequestCtx, shown, writable any) error {
	sent := Document{}
	if err := httpapi.DecodeJSON(c, &sent); err != nil {
		return err
	}
	settable := httpapi.MemberNames(writable)
	names := slices.DeleteFunc(httpapi.MemberNames(shown), func(name string) bool { return slices.Contains(settable, name) })
	before := len(sent)
	if err := DropMembers(c, sent, shown, names...); err != nil || len(sent) == before {
		return err
	}
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false) // values such as a user's claims are stored as they were sent
	if err := e.Encode(sent); err != nil {
		return err
	}
	c.Request.SetBodyRaw(body.Bytes())
	return nil
}

// DropMembers removes the named read-only JSON fields from the request body, sent. shown is the resource as a
// GET would return it now. The error is a 400 response if the caller tried to change one of these fields.
func DropMembers(c *fasthttp.RequestCtx, sent Document, shown any, names ...string) error {
	current, err := DocumentOf(shown)
	if err != nil {
		return err
	}
	// The first attempt of a repeated request has changed the record, so its values are no longer current.
	outdated := IsOutdated(sent, current) || len(c.Request.Header.Peek("Idempotency-Key")) > 0 && isSameRecord(sent, current)
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if !slices.Contains(names, name) {
			continue
		}
		if !outdated && !isStatus(name) && !SameValue(sent[name], current[name]) {
			return InvalidField(name, "this member is read-only; leave it out, or send its current value")
		}
		delete(sent, name)
	}
	return nil
}

// isStatus reports whether name is a read-only JSON field, such as locked_until, whose value can vary while
// the record's version stays the same. An update that sends a different value for such a field is not
// rejected.
func isStatus(name string) bool {
	switch name {
	case "warnings", "unknown_scopes", "waiting", "locked_until", "owner_name", "deletion", "error", "under_way", "awaits_subscribers",
		"previous_secret_valid", "previous_secret_expires_at", "consumer_secret_expires_at", "only_admin_deletes":
		return true
	}
	return false
}

// isSameRecord reports whether the request body (sent) and the stored record (current) have the same creation
// time, and thus describe the same record.
func isSameRecord(sent, current Document) bool {
	return slices.ContainsFunc([]string{"created_at", "client_id_issued_at"}, func(name string) bool {
		return sent[name] != nil && SameValue(sent[name], current[name])
	})
}

// IsOutdated reports whether the request body `sent` is based on an older version of the record than `record`,
// the record's current JSON form. Callers then ignore outdated read-only fields instead of rejecting them, so
// that a PUT can be repeated (RFC 9110 §9.2.2).
func IsOutdated(sent, record Document) bool {
	isOlder := func(name string) bool {
		var old, current uint64
		bothNumbers := json.Unmarshal(sent[name], &old) == nil && json.Unmarshal(record[name], &current) == nil
		return bothNumbers && 0 < old && old < current
	}
	if record["generation"] == nil {
		return isSameRecord(sent, record) && isOlder("updated_at")
	}
	return isSameRecord(sent, record) && isOlder("generation")
}

// DocumentOf returns the members of v's JSON form.
func DocumentOf(v any) (Document, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	d := Document{}
	return d, json.Unmarshal(text, &d)
}

// SameValue reports whether two JSON values are equal, whatever their white space and order of members. A
// missing value equals null.
func SameValue(a, b json.RawMessage) bool {
	var x, y any
	decode := func(raw json.RawMessage, into *any) bool { return raw == nil || json.Unmarshal(raw, into) == nil }
	if !decode(a, &x) || !decode(b, &y) {
		return false
	}
	return reflect.DeepEqual(x, y)
}
