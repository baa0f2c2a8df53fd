package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// An API's developer decides which of the company's callers may call it, and how much. Any other change of hers waits in the API's
// draft (ADR 25). The option change in apis.proto says which fields are free.

// ChangeOf returns what becomes of a developer's change of a field of API.
func ChangeOf(field protoreflect.FieldDescriptor) Change {
	return proto.GetExtension(field.Options(), E_Change).(Change)
}

// draftFields returns the fields of API that a draft holds.
func draftFields() (held []protoreflect.FieldDescriptor) {
	fields := (*API)(nil).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if change := ChangeOf(fields.Get(i)); change == Change_WAITS || change == Change_PARTLY_FREE {
			held = append(held, fields.Get(i))
		}
	}
	return held
}

// copyAPIFields gives to a copy of these fields of from.
func copyAPIFields(to, from *API, fields ...protoreflect.FieldDescriptor) {
	source := proto.Clone(from).ProtoReflect()
	for _, field := range fields {
		if source.Has(field) {
			to.ProtoReflect().Set(field, source.Get(field))
		} else {
			to.ProtoReflect().Clear(field)
		}
	}
}

func differIn(a, b *API, fields ...protoreflect.FieldDescriptor) bool {
	return slices.ContainsFunc(fields, func(field protoreflect.FieldDescriptor) bool {
		return !a.ProtoReflect().Get(field).Equal(b.ProtoReflect().Get(field))
	})
}

// AsWritten returns the API as it will be once its draft is confirmed. Do not modify the result, which is a itself if it has no draft.
func (a *API) AsWritten() *API {
	if a.GetDraft() == nil {
		return a
	}

	written := proto.CloneOf(a)
	written.Draft = nil
	copyAPIFields(written, a.GetDraft(), draftFields()...)
	return written
}

// WithDraft returns what the API becomes if its developer replaces it by written. Her free changes are in force, and the result has
// a draft if there are others.
func (a *API) WithDraft(written *API) *API {
	held := draftFields()
	next := proto.CloneOf(written)
	next.Draft = nil
	copyAPIFields(next, a, held...)

	// A version is only a text, unless it is a part of the context.
	if next.Version = written.GetVersion(); next.ExpandedContext() != a.ExpandedContext() {
		next.Version = a.GetVersion()
	}
	if !written.IsOpen() || a.IsOpen() {
		next.Subscription = written.GetSubscription()
		next.SubscriptionRole = written.GetSubscriptionRole()
	}
	if !next.IsOpen() {
		next.OpenTo = nil
	}
	next.AllowCookies = a.GetAllowCookies() && written.GetAllowCookies()
	next.PublicDocs = a.GetPublicDocs() && written.GetPublicDocs()
	if written.GetKind() == a.GetKind() {
		next.Operations = a.freeOperations(written.GetOperations())
	}

	if differIn(next, written, held...) {
		next.Draft = &API{}
		copyAPIFields(next.Draft, written, held...)
	}
	return next
}

// DraftAfter returns what is left of the API's draft if an administrator replaces the API by next. That is nil if she changes
// something that waits, since nobody has seen the two changes together.
func (a *API) DraftAfter(next *API) *API {
	if a.GetDraft() == nil || a.WithDraft(next).GetDraft() != nil {
		return nil
	}

	draft := proto.CloneOf(a.GetDraft())
	for _, field := range draftFields() {
		if !differIn(a, next, field) {
			continue
		}
		if differIn(a, draft, field) {
			return nil
		}
		copyAPIFields(draft, next, field) // or the confirmation would undo her change
	}
	return draft
}

// Drafted returns an API as it will be once its draft is confirmed, or nil if it has no draft. An error is a failed read.
func (r Rules) Drafted(name string) (*API, error) {
	stored, err := r.readAPI(name)
	if err != nil || stored.GetDraft() == nil {
		return nil, err
	}
	return stored.AsWritten(), nil
}

// NamedRecords returns the scopes, roles and groups that the API, which may be nil, names.
func (a *API) NamedRecords() (named []Ref) {
	for _, reference := range a.references() {
		for _, name := range reference.names {
			named = append(named, Ref{reference.kind, name})
		}
	}
	return named
}
