package apply

import (
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// A document means the whole object, so a member that it leaves out has its default. Only the server knows the defaults.
// The plan therefore resets every unnamed member that the object shows, and the dry run tells which resets change something.

// filledInKeyManager lists the members of a key manager that discovery or "keyraft key-manager check --save" fills in.
var filledInKeyManager = strings.Fields(`issuer further_issuers jwts_without_iss well_known_url endpoints certificates grant_types
	self_validate_jwt token_handling max_token_lifetime fixed_token_lifetime client_claims user_claims subject_claim scope_claims
	user_marks client_marks access_token_marks default_audience signing_alg`)

// filledInConnection lists the members of a connection that the check fills in. It does so only for the type oidc.
var filledInConnection = strings.Fields(`token_endpoint_auth_method open_registration registration_scope introspection_scope
	registration_members token_parameters`)

// operatorSettings lists the members of a tenant that its own administrators cannot change.
var operatorSettings = []string{"hosts", "allow_never_expires", "operates_cluster"}

// resetUnnamed completes the document of an existing object with the defaults of the members that it leaves out.
func (p *Plan) resetUnnamed(ctx context.Context, s *Step) error {
	if s.live == nil {
		return nil
	}
	if s.kind.name == kindSubscription {
		s.completeSubscription()
		return nil
	}

	s.keepStops()
	switch s.kind.name {
	case kindTenant:
		err := p.cluster.get(ctx, s.kind.path+"?limit=1", new(object))
		if hasStatus(err, http.StatusForbidden, http.StatusNotFound) {
			s.staying = append(s.staying, operatorSettings...)
		} else if err != nil {
			return err
		}
	case kindKeyManager:
		s.staying = append(s.staying, "type") // it cannot change
	case kindAgent: // the server takes null for "no change"
		s.doc.setDefaults(object{"name": s.name, "may_start_agents": true})
	}
	p.resetMembers(s, s.doc.spec, s.live.members, "")
	return nil
}

func (d *document) setDefaults(defaults object) {
	for name, value := range defaults {
		if d.spec[name] == nil {
			d.spec[name] = value
		}
	}
}

// resetMembers gives spec a null for each member of live that it does not name. parent is the path of both.
func (p *Plan) resetMembers(s *Step, spec, live object, parent string) {
	for _, name := range slices.Sorted(maps.Keys(live)) {
		path, have := joinPath(parent, name), live[name]
		_, isNamed := spec[name]
		inner, isObject := have.(object)
		if isObject && !isNamed && s.kind.name == kindKeyManager {
			if isNamed = path == "connection" || path == "endpoints"; isNamed { // parts of them stay
				spec[name] = object{}
			}
		}
		switch named, isMerged := spec[name].(object); {
		case isMerged && isObject:
			p.resetMembers(s, named, inner, path)
		case isNamed, isSecretPlaceholder(have), path == secretEndMember, slices.Contains(s.staying, path):
		case s.kind.name == kindGateway && isEmpty(have): // it has no update that could be tried
		case !s.mayBeFilledIn(path):
			spec[name] = nil
		case s.followPublished(spec, name, path):
		case path == "certificates" && !s.discovers:
			s.addException("its keys stay, and nothing says that they are its server's; name certificates in the file to manage them")
		case !s.isDiscovered(path) && !p.cluster.isKnownDefault(s.live.members["type"], path, have):
			s.addNote("%s stays %s, which discovery or the check may have filled in; name it in the file to manage it",
				formatPath(path), formatShort(have))
		}
	}
}

// mayBeFilledIn reports whether discovery or a check writes the member. The cluster does not record who has set it.
func (s *Step) mayBeFilledIn(path string) bool {
	top, inner, _ := strings.Cut(path, ".")
	switch {
	case s.kind.name == kindIssuer:
		namesKeys := func(member string) bool { return s.doc.spec[member] != nil }
		return path == "jwks_uri" && !slices.ContainsFunc([]string{"jwks", "pem", "certificates", "metadata"}, namesKeys)
	case s.kind.name != kindKeyManager || s.name == residentManager:
		return false
	case top == "connection":
		return s.live.members["type"] == "oidc" && slices.Contains(filledInConnection, inner)
	}
	return slices.Contains(filledInKeyManager, top)
}

// isKnownDefault reports whether a key manager of this type has the value if nobody sets one.
func (c *cluster) isKnownDefault(kind any, path string, value any) bool {
	i := slices.IndexFunc(c.connectors, func(known connector) bool { return known.Type == kind })
	if i < 0 {
		return false
	}
	for _, field := range c.connectors[i].Connection {
		if path == "connection."+field.Name {
			return strings.Trim(formatValue(value), `"`) == strings.Join(field.Default, ",")
		}
	}
	defaults := mergepatch.Apply(c.connectors[i].members, object{"self_validate_jwt": true, "max_token_lifetime": defaultMaxTokenLifetime})
	return reflect.DeepEqual(value, defaults[path])
}

// keepStops leaves alone what somebody may have done in an emergency, unless the file names the member, and notes it.
func (s *Step) keepStops() {
	for _, member := range []string{"enabled", "approved"} {
		if s.doc.spec[member] != nil {
			continue
		}
		delete(s.doc.spec, member)
		if s.staying = append(s.staying, member); s.live.members[member] == false {
			s.addException("it is not %s, and stays so; to change that, do it by hand or write '%[1]s: true'", member)
		}
	}
	if s.live.members["approved"] == false && s.doc.spec["approved"] == nil {
		s.doc.options["approved"] = false // or else an update that restores a privilege would approve the client
	}
	if s.live.isStopped {
		s.addException("it is stopped, and stays so until 'keyraft agent resume'")
	}
}

// showOutcome replaces the planned changes with those that an update with this result makes. A reset then shows the default,
// or disappears if the member has that already. The request stays as it was tried.
func (s *Step) showOutcome(result *stored) {
	s.planned = s.Changes
	s.Changes = nil
	for _, c := range s.planned {
		if c.To == nil && c.Secret == "" {
			if c.To = memberAt(result.members, c.path); reflect.DeepEqual(c.From, c.To) {
				continue
			}
		}
		s.Changes = append(s.Changes, c)
	}
	for _, name := range slices.Sorted(maps.Keys(result.members)) {
		_, isNamed := s.doc.spec[name]
		if !isNamed && s.live.members[name] == nil { // a default that the object has lost
			s.Changes = append(s.Changes, Change{Member: name, To: result.members[name], top: name})
		}
	}
}

func memberAt(v any, path []string) any {
	for _, name := range path {
		members, _ := v.(object)
		v = members[name]
	}
	return v
}
