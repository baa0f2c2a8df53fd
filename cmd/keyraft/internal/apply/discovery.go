package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// A key manager's file that has no endpoints takes them from its server's discovery document. The cluster does not record what it has
// discovered, so plans and exports ask the server again.

// discoveredMembers lists what a discovery document gives a key manager.
var discoveredMembers = []string{
	"type", "issuer", "further_issuers", "well_known_url", "endpoints", "certificates", "grant_types", "client_claims", "scope_claims",
}

// publishedMembers lists those of them that are the server's own word. A check may rightly add to the others.
var publishedMembers = []string{"issuer", "endpoints", "certificates"}

// keyManagerDefaults holds the defaults that are the same for every type, apart from those in isKnownDefault.
var keyManagerDefaults = object{"global": false, "token_type": "direct", "permissions": object{"kind": "public"}}

func (t target) isExternalKeyManager() bool {
	return t.kind.name == kindKeyManager && t.name != residentManager
}

// reliesOnDiscovery reports whether the document says where its server is, and leaves the endpoints to that.
func (d *document) reliesOnDiscovery() bool {
	_, namesEndpoints := d.spec["endpoints"]
	return d.isExternalKeyManager() && !namesEndpoints && d.discoveryURL() != ""
}

func (d *document) discoveryURL() string {
	return cmp.Or(textOf(d.spec, "well_known_url"), textOf(d.spec, "issuer"))
}

// planDiscovery decides whether the step takes its endpoints from discovery. If the key manager stays at its server, it reads instead
// which of the stored values discovery would give.
func (p *Plan) planDiscovery(ctx context.Context, s *Step) (err error) {
	if !s.doc.reliesOnDiscovery() {
		return p.readPublishedKeys(ctx, s)
	}
	s.named = slices.Collect(maps.Keys(s.doc.spec))

	differs := func(member string) bool {
		return s.doc.spec[member] != nil && s.doc.spec[member] != s.live.members[member]
	}
	if s.live == nil || differs("issuer") || differs("well_known_url") {
		s.discovers = true
		return nil
	}
	if isSame(s.doc.spec["ca_certificates"], s.live.members["ca_certificates"]) { // another CA could vouch for another server
		s.discovered, err = p.cluster.readDiscovered(ctx, s.target)
	}

	s.published = object{}
	for _, name := range publishedMembers {
		s.published[name] = s.discovered[name]
	}
	return err
}

// readPublishedKeys finds the keys of a key manager whose file names its endpoints, but not its certificates.
func (p *Plan) readPublishedKeys(ctx context.Context, s *Step) error {
	_, namesKeys := s.doc.spec["certificates"]
	if !s.isExternalKeyManager() || s.live == nil || namesKeys || s.live.members["certificates"] == nil {
		return nil
	}
	if address := valueAt(s.doc.spec, "endpoints.jwks"); address != nil {
		s.published = object{"certificates": object{"kind": "jwks", "value": address}}
		return nil
	}

	found, err := p.cluster.readDiscovered(ctx, s.target)
	s.published = object{"certificates": found["certificates"]}
	return err
}

// followPublished puts what the server publishes for a member into spec, if the stored value differs. It reports whether the server
// publishes one.
func (s *Step) followPublished(spec object, name, path string) bool {
	published, have := valueAt(s.published, path), valueAt(s.live.members, path)
	if published == nil || reflect.DeepEqual(published, have) {
		return published != nil
	}

	spec[name] = replaceMembers(have, published)
	if path == "certificates" && valueAt(s.doc.spec, "endpoints.jwks") != nil { // that counts without them
		spec[name] = nil
	}
	s.addNote("%s becomes what its server publishes; to keep another value, name it in the file", formatPath(path))
	return true
}

// readDiscovered returns what a stored key manager's server publishes today, or nil if that cannot be read.
func (c *cluster) readDiscovered(ctx context.Context, t target) (object, error) {
	var found object
	err := c.get(ctx, t.kind.collectionPath(t.tenant)+"/"+encodeName(t.name)+"/discovery", &found)
	if _, isRefused := errors.AsType[*Refusal](err); isRefused {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return keepDiscovered(found), nil
}

func keepDiscovered(found object) object {
	kept := object{}
	for _, name := range discoveredMembers {
		if found[name] != nil {
			kept[name] = found[name]
		}
	}
	return kept
}

// isDiscovered reports whether the stored value of a member is what discovery gives, or is about to be replaced by that.
func (s *Step) isDiscovered(path string) bool {
	if top, _, _ := strings.Cut(path, "."); s.discovers {
		return slices.Contains(discoveredMembers, top)
	}
	found := valueAt(s.discovered, path)
	return found != nil && reflect.DeepEqual(found, valueAt(s.live.members, path))
}

// discover adds to body, which creates or changes a key manager, the discovered members that its file does not name.
func (p *Plan) discover(ctx context.Context, s *Step, body object) error {
	named := s.buildCreation(s.send)
	question := object{"url": s.doc.discoveryURL()}
	if s.live != nil {
		question["type"] = s.live.members["type"]
	}
	for _, name := range []string{"type", "ca_certificates", "client_certificate", "client_key"} {
		if named[name] != nil {
			question[name] = named[name]
		}
	}

	found, err := p.cluster.askServer(ctx, s, question)
	if hasStatus(err, http.StatusBadRequest, http.StatusUnprocessableEntity) && s.live == nil && named["certificates"] != nil {
		s.addNote("it has no endpoints, because %v; if its server has none, write 'endpoints: {}'", err)
		return nil
	}
	if err != nil {
		return err
	}

	for _, name := range discoveredMembers {
		if slices.Contains(s.named, name) || s.live != nil && name == "type" {
			continue
		}
		body[name] = found[name]
		if s.live != nil { // a merge patch would keep the endpoints that the new server lacks
			body[name] = replaceMembers(s.live.members[name], found[name])
		} else if found[name] == nil {
			delete(body, name)
		}
	}
	return nil
}

// askServer has the node read a discovery document, and refuses one of another issuer (RFC 8414 §3.3).
func (c *cluster) askServer(ctx context.Context, s *Step, question object) (found object, err error) {
	answer, err := c.call(ctx, Request{Method: http.MethodPost, Path: s.kind.collectionPath(s.tenant) + "/discover", Body: question})
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Field == "url" {
		refusal.Field = "issuer"
	}
	if err != nil {
		return nil, err
	}
	if err := decodeJSON(answer.Body, &found); err != nil {
		return nil, err
	}

	if s.doc.spec["well_known_url"] == nil && found["issuer"] != s.doc.spec["issuer"] {
		text := fmt.Sprintf("the server says that its issuer is %s; write it that way", formatShort(found["issuer"]))
		return nil, &Refusal{Status: http.StatusBadRequest, Field: "issuer", Text: text}
	}
	return found, nil
}

// replaceMembers returns the merge patch that turns old into next.
func replaceMembers(old, next any) any {
	before, wasObject := old.(object)
	after, isObject := next.(object)
	if !wasObject || !isObject {
		return next
	}

	patch := maps.Clone(after)
	for name := range before {
		patch[name] = after[name]
	}
	return patch
}

// shortenKeyManager removes the members of an export that are defaults, or that discovery would give another cluster too.
func (e *Export) shortenKeyManager(ctx context.Context, t target, members object) error {
	found, err := e.cluster.readDiscovered(ctx, t)
	if err != nil {
		return err
	}
	if err := e.cluster.readConnectors(ctx, t.tenant); err != nil {
		return err
	}

	kind := members["type"]
	isDiscoverable := found != nil && reflect.DeepEqual(found["endpoints"], members["endpoints"])
	for name, value := range members {
		switch {
		case isDiscoverable && name != "type" && found[name] != nil:
			if reflect.DeepEqual(value, found[name]) {
				delete(members, name)
			}
		case reflect.DeepEqual(value, keyManagerDefaults[name]),
			slices.Contains(filledInKeyManager, name) && e.cluster.isKnownDefault(kind, name, value):
			delete(members, name)
		}
		delete(found, name)
	}

	if isDiscoverable {
		for name := range found { // this key manager does without them
			members[name] = nil
		}
	}
	return nil
}
