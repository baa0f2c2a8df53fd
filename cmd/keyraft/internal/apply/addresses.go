package apply

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// Some members stay if a file leaves them out, and a tenant's administrator may set them. The checks in this file keep an
// update from lending the pipeline's secrets or permissions to such members (docs/internals/threats.md).

// keyManagerAddresses lists the members of a key manager that may receive its secrets, besides those of its
// connection. The server has the same list in keymanagers/destination.go.
var keyManagerAddresses = []string{
	"issuer", "well_known_url", "signals.poll_url", "signals.issuer", "ca_certificates",
	"endpoints.token", "endpoints.introspect", "endpoints.revoke", "endpoints.userinfo", "endpoints.register", "endpoints.scopes",
}

// checkUnnamedMembers refuses an update that depends on addresses or keys that only the cluster has.
func (p *Plan) checkUnnamedMembers(s *Step) {
	for _, path := range p.listUnnamedMembers(s, s.live) {
		p.problems.add(s.doc.locate(path), "%s: the cluster has the value %s, which this file does not name, and the secret could go there; if the value is right, add it to the file, and if not, write null",
			formatPath(path), formatShort(valueAt(s.live.members, path)))
	}
}

// listUnnamedMembers returns the members of live that the file must name before the step may run.
func (p *Plan) listUnnamedMembers(s *Step, live *stored) []string {
	if live == nil || len(s.send) == 0 {
		return nil
	}
	paths := slices.Clone(s.kind.addresses)
	if s.kind.name == kindKeyManager {
		paths = append(paths, p.cluster.listConnectionAddresses(live.members)...)
	}
	if s.kind.name == kindKeyManager && s.doc.spec["client_certificate"] != nil { // Keyraft shows it when it fetches the keys
		paths = append(paths, "certificates.value", "endpoints.jwks")
	}
	after := mergepatch.Apply(live.members, s.doc.spec)
	isAsPlanned := func(path string) bool { return valueAt(live.members, path) == valueAt(s.live.members, path) }
	return slices.DeleteFunc(paths, func(path string) bool {
		return isEmpty(valueAt(after, path)) || valueAt(s.doc.spec, path) != nil || s.isDiscovered(path) && isAsPlanned(path)
	})
}

// listConnectionAddresses returns the members of a key manager's connection that may be addresses, and that do
// not have their default. A plug-in may read an address from any text.
func (c *cluster) listConnectionAddresses(members object) (paths []string) {
	for _, known := range c.connectors {
		if known.Type != members["type"] {
			continue
		}
		for _, field := range known.Connection {
			path := "connection." + field.Name
			address := field.Kind == "url" || known.Type == "plugin" && field.isText()
			if address && !field.Secret && !slices.Equal(collectTexts(valueAt(members, path), nil), field.Default) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// valueAt returns the member "name" or "parent.name" of an object, or nil. Only the first dot separates names.
func valueAt(members object, path string) any {
	parent, name, isNested := strings.Cut(path, ".")
	if !isNested {
		return members[path]
	}
	inner, _ := members[parent].(object)
	return inner[name]
}
