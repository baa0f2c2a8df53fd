package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// errChanged stops a run whose plan is out of date.
var errChanged = errors.New("somebody else has changed it since the plan was made, and that change was kept; look at a new plan with --dry-run")

// Run makes the changes of the plan, and calls done after each step, in their order. It stops at the first error, which names
// the object and its file. The steps before it have Done set, as have later ones that were under way, and a new plan contains
// only the rest.
func (p *Plan) Run(ctx context.Context, done func(*Step)) error {
	return p.walk(p.runsTogether, func(s *Step) error {
		if err := p.runStep(ctx, s); err != nil {
			return s.explain(err)
		}
		s.Done = true
		return nil
	}, func(s *Step) {
		if s.Done { // an object may be changed although its record is not
			done(s)
		}
	})
}

func (p *Plan) runStep(ctx context.Context, s *Step) error {
	if slices.ContainsFunc(s.send, func(r *secretRef) bool { return r.value == nil }) {
		return errors.New("its secrets were not read")
	}

	switch s.Action {
	case Delete:
		return p.deleteObject(ctx, s)
	case Release:
		return p.deleteRecord(ctx, s)
	}
	if s.doc == nil {
		return nil
	}

	if err := p.adoptSubscription(ctx, s); err != nil {
		return err
	}
	if err := p.resolveLeftOut(ctx, s); err != nil {
		return err
	}
	if s.first != nil {
		s.record = s.first.record
	}

	// Claiming an object first lets only one of two folders change it. A new object needs no claim, because the
	// server lets only one caller create it.
	if s.live != nil && (!p.owns(s) || s.Action == Keep) {
		if err := p.saveRecord(ctx, s, s.live, nil); err != nil {
			return err
		}
	}
	if s.Action == Keep {
		return nil
	}

	// In a dry run, nearly all objects are as the plan has read them, and If-Match finds the others.
	isKnown := p.isTrial && s.live != nil && s.live.etag != ""
	result, sent, err := p.writeObject(ctx, s, isKnown)
	if isKnown && err != nil {
		result, sent, err = p.writeObject(ctx, s, false)
	}
	if err != nil {
		return err
	}
	s.result = result

	for _, c := range s.doc.compare(result.members) {
		if _, isSent := sent[c.top]; isSent {
			s.noteStoredForm(c)
		}
	}
	if result.newSecret && len(s.send) == 0 {
		s.addNote("the server has generated a secret, which is not shown; 'keyraft client rotate-secret' prints a new one")
	}
	if result.hasOverlap && len(s.send) > 0 && s.doc.options["previous_secret_keep"] == nil {
		s.addNote("the previous secret stays valid for seven days at most; previous_secret_keep gives another time")
	}

	s.Done = true
	return p.saveRecord(ctx, s, result, sent)
}

// writeObject creates or changes the object. It returns the object as it is afterwards, and the members it sent. With
// isKnown, it does not read the object again.
func (p *Plan) writeObject(ctx context.Context, s *Step, isKnown bool) (*stored, object, error) {
	r := Request{Method: http.MethodPost, Path: s.kind.collectionPath(s.tenant)}
	if s.declinesOwner {
		r.Path += "?unowned=true"
	}
	sent := s.buildCreation(s.send)
	if s.live != nil || s.first != nil || s.isBuiltIn() {
		current := s.live
		if !isKnown {
			var err error
			if current, err = p.cluster.read(ctx, s.target); err != nil {
				return nil, nil, err
			}
		}
		s.overlookMovedScopes(current)
		if current == nil || s.live != nil && !s.isUnchanged(current) || len(p.listUnnamedMembers(s, current)) > 0 {
			return nil, nil, errChanged
		}

		changes := s.Changes
		if s.planned != nil {
			changes = s.planned
		}
		if s.live == nil && s.first == nil { // its tenant has just been created
			changes = s.doc.compare(current.members)
		}
		if len(changes) == 0 {
			return current, nil, nil
		}

		sent = s.buildPatch(changes, s.send)
		r = Request{Method: http.MethodPatch, Path: current.path, IfMatch: current.etag}
		if s.kind.name == kindPolicy { // it has no PATCH
			r.Method = http.MethodPut
			r.Body = mergepatch.Apply(current.members, sent)
		}
	}
	r.Path = p.withNewScopesAnswer(s, r.Path)
	if s.discovers {
		if err := p.discover(ctx, s, sent); err != nil {
			return nil, nil, err
		}
	}
	if r.Body == nil {
		r.Body = sent
	}

	if s.kind.name == kindSubscription {
		if r.Method == http.MethodPost && p.arrivesDeprecated(s) {
			r.Path += "?ignore_deprecation=true"
		}
		spared, err := p.listSparedVersions(ctx, s)
		if err != nil {
			return nil, nil, err
		}
		result, err := p.cluster.writeSubscription(ctx, s, r, spared)
		return result, sent, err
	}

	r.Path = p.addOptions(r.Path, s)
	answer, err := p.cluster.call(ctx, r)
	if err != nil {
		return nil, nil, err
	}
	result, err := p.cluster.decodeStored(ctx, s.target, answer)
	if err != nil {
		return nil, nil, err
	}
	if result == nil {
		return nil, nil, errChanged
	}
	return result, sent, nil
}

// isUnchanged reports whether the object is still the planned one, and differs from the file only in ways that the plan has seen.
// A member may have got the file's value meanwhile: giving an API to another owner also moves its other versions.
func (s *Step) isUnchanged(current *stored) bool {
	hasLostName := s.kind.name == kindApplication && (current.name != s.live.name || current.applicationOwner != s.live.applicationOwner)
	if current.createdAt != s.live.createdAt || hasLostName {
		return false
	}

	seen := s.doc.compare(s.live.members)
	for _, change := range s.doc.compare(current.members) {
		if !slices.ContainsFunc(seen, func(c Change) bool { return reflect.DeepEqual(c, change) }) {
			return false
		}
	}
	return true
}

// buildCreation returns the body that creates the object.
func (s *Step) buildCreation(send []*secretRef) object {
	body, _ := buildBody(s.doc.spec, send, false).(object)
	body[s.kind.key] = s.name
	delete(body, s.postponed)
	s.doc.addOpenAPIText(body)
	return body
}

// buildPatch returns the merge patch with the members that contain a change. Sending fewer members needs fewer
// permissions: for example, only operators may send a tenant's hosts.
func (s *Step) buildPatch(changes []Change, send []*secretRef) object {
	members := maps.Clone(s.doc.options)
	for _, c := range changes {
		members[c.top] = s.doc.spec[c.top]
	}
	if end, ok := s.doc.spec[secretEndMember]; ok && len(send) > 0 { // a new secret does not inherit the end of the old one
		members[secretEndMember] = end
	}
	_, sendsMethod := members["token_endpoint_auth_method"]
	if allowsForm, ok := s.doc.spec["client_secret_post_allowed"]; ok && sendsMethod { // a method alone would reset it
		members["client_secret_post_allowed"] = allowsForm
	}
	if address, ok := s.doc.spec["address"]; ok && s.kind.name == kindAPI && (members["context"] != nil || members["version"] != nil) {
		members["address"] = address // or it would follow the context, and then differ from the file
	}
	patch, _ := buildBody(members, send, true).(object)
	s.doc.addOpenAPIText(patch)
	return patch
}

// saveRecord writes the ownership record of an object, unless it is up to date or the folder has no owner. sent
// holds the members that the server has just received.
func (p *Plan) saveRecord(ctx context.Context, s *Step, current *stored, sent object) error {
	next := &ownership{Name: s.identify().record, Owner: p.Owner, CreatedAt: current.createdAt, ObjectID: current.id, Marks: []string{}}
	for _, secret := range s.doc.secrets {
		if sent != nil || !slices.Contains(s.send, secret) { // a failed update must send its secrets again
			next.Marks = append(next.Marks, secret.mark())
		}
	}
	r := Request{Method: http.MethodPost, Path: tenantPrefix(s.tenant) + ownershipsPath, Body: next}
	_, setsOwner := sent["owner"]
	_, setsGlobal := sent["global"]
	mayLapse := setsOwner || setsGlobal // these decide who may delete the object
	switch {
	case p.Owner == "", current.isRequest, p.owns(s) && s.record.canStandFor(next) && !mayLapse:
		return nil
	case s.record != nil:
		r = Request{Method: http.MethodPatch, Path: ownershipPath(s.identify()), Body: next, IfMatch: s.record.etag()}
	}
	answer, err := p.cluster.call(ctx, r)
	if err != nil {
		return err
	}
	s.record = new(ownership)
	return decodeJSON(answer.Body, s.record)
}

// noteStoredForm explains a difference that is left after the server has received the file's value.
func (s *Step) noteStoredForm(c Change) {
	isOnlyRead := s.kind.name == kindIssuer && c.Member == "metadata"            // the server keeps the certificates in it
	mayBeHidden := s.kind.name == "Webhook" && c.Member == "url"                 // from readers, since it can hold a credential
	if c.To != nil && c.Member != leftOutMember && !isOnlyRead && !mayBeHidden { // null asks for the default, whatever that is
		s.addNote("the server has stored %s as %s; write it that way", formatPath(c.Member), formatShort(c.From))
	}
}

// deleteObject deletes an object that is still as the plan saw it, and then its record.
func (p *Plan) deleteObject(ctx context.Context, s *Step) error {
	var record ownership
	if err := p.cluster.get(ctx, ownershipPath(s.identify()), &record); err != nil && !hasStatus(err, http.StatusNotFound) {
		return err
	}
	current, err := p.cluster.readRecorded(ctx, s.target, s.record)
	s.overlookMovedScopes(current)
	switch {
	case err != nil:
		return err
	case record.Generation != s.record.Generation:
		return errChanged
	case current == nil:
	case s.kind.name == kindSubscription && current.members["state"] == "blocked" && p.blocksSubscriberOf(s):
		s.addNote("it stays, because this run has blocked its subscriber at every version")
		return nil
	case current.createdAt != s.live.createdAt || !reflect.DeepEqual(current.members, s.live.members):
		return errChanged
	default:
		if err := p.deleteCopies(ctx, s, current); err != nil {
			return err
		}
		if _, err := p.cluster.call(ctx, Request{Method: http.MethodDelete, Path: current.path, IfMatch: current.etag}); err != nil {
			return err
		}
	}
	s.Done = true
	return p.deleteRecord(ctx, s)
}

func (p *Plan) deleteRecord(ctx context.Context, s *Step) error {
	_, err := p.cluster.call(ctx, Request{Method: http.MethodDelete, Path: ownershipPath(s.identify()), IfMatch: s.record.etag()})
	return ignoreStatus(err, http.StatusNotFound)
}

// explain adds the object, its file and its line to the error of a step, and removes secrets from it.
func (s *Step) explain(err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	refusal := &Refusal{}
	if errors.As(err, &refusal) && (refusal.Status == http.StatusPreconditionFailed || refusal.Code == "exists") {
		err = errChanged
	}
	text := fmt.Sprintf("cannot %s: %v", s.Title(), err)
	if !s.IsChange() || s.Done {
		text = fmt.Sprintf("cannot change the ownership record of %s: %v", s.target, err)
	}
	if s.doc == nil {
		return errors.New(text)
	}
	for _, secret := range s.doc.secrets {
		if strings.Contains(refusal.Text, secret.path[len(secret.path)-1]) && !slices.Contains(s.send, secret) {
			text += "; to send " + secret.member() + " again, raise its version or use --update-secrets"
		}
	}
	return errors.New(s.doc.locate(refusal.Field) + ": " + hideSecrets(text, s.send))
}
