package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// An API's developer decides which of the company's callers may call it, and how much. Any other change of hers waits in the API's
// draft (ADR 25). The option change in apis.proto says which fields are free.

// DraftRule says how a developer's change is split into what counts and what waits.
type DraftRule int

// The rules for drafts.
const (
	DraftInParts        DraftRule = iota // that of feature level 1: only some of her operations wait
	DraftWhole                           // her operations count whole, or wait whole
	DraftWithCredential                  // they also wait if more requests would reach the backend
)

// DraftRule returns the rule for an API. hasCredential says whether a gateway gives its backend a credential.
func (c Counters) DraftRule(hasCredential bool) DraftRule {
	switch {
	case c.Level < 2:
		return DraftInParts
	case hasCredential:
		return DraftWithCredential
	}
	return DraftWhole
}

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
	if a.GetDraft().GetHoldsOrigins() {
		written.AllowedOrigins = slices.Clone(a.GetDraft().GetAllowedOrigins())
	}
	if imported := a.GetDraft().GetLastImport(); imported != nil {
		written.LastImport = proto.CloneOf(imported)
	}
	return written
}

// WithDraft returns what the API becomes if its developer replaces it by written. Her free changes are in force, and the result has
// a draft if there are others.
func (a *API) WithDraft(written *API, rule DraftRule) *API {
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
	switch {
	case written.GetKind() != a.GetKind():
	case rule == DraftInParts:
		next.Operations = a.freeOperations(written.GetOperations())
	case !a.operationsWait(written.GetOperations(), rule == DraftWithCredential):
		next.Operations = proto.CloneOf(written).GetOperations()
	}
	originsWait := rule != DraftInParts && next.GetAllowCookies() && !a.keepsToOrigins(written.GetAllowedOrigins())
	if !originsWait && !differIn(next, written, held...) {
		return next
	}

	next.Draft = &API{}
	copyAPIFields(next.Draft, written, held...)
	if originsWait {
		next.Draft.HoldsOrigins = true
		next.Draft.AllowedOrigins = next.GetAllowedOrigins()
		next.AllowedOrigins = slices.Clone(a.GetAllowedOrigins())
	}
	if rule != DraftInParts && a.importWaits(written, next) {
		next.Draft.LastImport = cmp.Or(next.GetLastImport(), &APIImport{})
		next.LastImport = proto.CloneOf(a.GetLastImport())
	}
	return next
}

// keepsToOrigins reports whether a list lets no page send cookies that the API's own does not. An empty one leaves that to the backend.
func (a *API) keepsToOrigins(origins []string) bool {
	if len(origins) == 0 {
		return len(a.GetAllowedOrigins()) == 0
	}
	return !slices.ContainsFunc(origins, func(origin string) bool { return !slices.Contains(a.GetAllowedOrigins(), origin) })
}

// importWaits reports whether written is from an import of which something waits in next, or has waited before. What the import has
// noted then goes with the draft. Without that, the next import would take the discarded changes for undone by hand.
func (a *API) importWaits(written, next *API) bool {
	if a.GetDraft().GetLastImport() != nil {
		return true
	}
	before := a.AsWritten()
	beginsToWait := func(field protoreflect.FieldDescriptor) bool {
		return differIn(before, written, field) && differIn(next, written, field)
	}
	return !proto.Equal(a.GetLastImport(), written.GetLastImport()) && slices.ContainsFunc(draftFields(), beginsToWait)
}

// DraftAfter returns what is left of the API's draft if an administrator replaces the API by next. That is nil if she changes
// something that waits, since nobody has seen the two changes together.
func (a *API) DraftAfter(next *API, rule DraftRule) *API {
	if a.GetDraft() == nil || a.WithDraft(next, rule).GetDraft() != nil {
		return nil
	}
	if a.GetDraft().GetHoldsOrigins() && !slices.Equal(a.GetAllowedOrigins(), next.GetAllowedOrigins()) {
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

// LosesDraftBy reports whether a change that waits is lost if an administrator replaces the API, which may be nil, by next.
func (a *API) LosesDraftBy(next *API, rule DraftRule) bool {
	if a.GetDraft() == nil || a.DraftAfter(next, rule) != nil {
		return false
	}

	written := a.AsWritten()
	isLost := func(field protoreflect.FieldDescriptor) bool {
		return differIn(a, written, field) && differIn(next, written, field)
	}
	losesOrigins := a.GetDraft().GetHoldsOrigins() && !slices.Equal(next.GetAllowedOrigins(), written.GetAllowedOrigins())
	return losesOrigins || slices.ContainsFunc(draftFields(), isLost)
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
