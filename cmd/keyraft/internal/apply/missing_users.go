package apply

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// awaitUsers takes out of the plan what needs a user who does not exist. Files describe no users, so an empty cluster
// lacks the owners that an export names. An API does without its owner, and an agent waits with all that needs it.
func (p *Plan) awaitUsers(ctx context.Context) error {
	err := p.inspect(p.Steps, func(p *Plan, s *Step) error {
		owner := textOf(s.doc.spec, "owner")
		if !isUser(owner) || s.live != nil && s.live.members["owner"] != nil {
			return nil
		}

		isThere, err := p.exists(ctx, s.tenant, kindUser, owner)
		if !isThere && err == nil {
			s.wait("there is no user " + formatValue(owner) + "; create or import her")
		}
		return ignoreStatus(err, http.StatusForbidden)
	})
	if err != nil {
		return err
	}

	for changed := true; changed; {
		changed = false
		for _, s := range p.Steps {
			if client := p.findSkippedClient(s); client != nil {
				s.wait("it needs " + client.target.String() + "; create that agent's owner")
				changed = true
			}
		}
	}
	return nil
}

// wait plans an API without its owner, and skips any other object.
func (s *Step) wait(reason string) {
	s.awaitsUser = true
	if !s.kind.hasAPIDeveloper() {
		s.Action = Skip
		s.doc = nil
		s.Changes = nil
		s.send = nil
		s.addException("%s, and apply the files again", reason)
		return
	}
	delete(s.doc.spec, "owner")
	s.Changes = slices.DeleteFunc(s.Changes, func(c Change) bool { return c.top == "owner" })
	if s.live != nil && len(s.Changes) == 0 {
		s.Action = Keep
	}
	s.addException("it has no owner yet, because %s, and apply the files again", reason)
}

// findSkippedClient returns the step of a skipped client or agent that a new object names, or that is to own an API.
func (p *Plan) findSkippedClient(s *Step) *Step {
	if s.doc == nil {
		return nil
	}
	var ids []string
	if id, isClient := strings.CutPrefix(textOf(s.doc.spec, "owner"), clientOwner); isClient {
		ids = append(ids, id)
	}
	if s.live == nil {
		ids = append(ids, (&candidate{target: s.target, raw: s.doc.spec}).listNeededClients()...)
	}
	for _, id := range ids {
		if client := p.described[identity{s.tenant, kindClient + "/" + id}]; client != nil && client.Action == Skip {
			return client
		}
	}
	return nil
}
