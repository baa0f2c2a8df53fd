package apply

import (
	"context"
	"fmt"
	"net/http"
	"slices"
)

// LostAccess is the server's answer to whom a change of an API would lock out.
type LostAccess struct {
	Count   int
	Callers []struct {
		Application, Reason string
		ClientID            string `json:"client_id"`
		APIKey              string `json:"api_key"`
		KeyManager          string `json:"key_manager"`
	}
	Others string
}

// Describe returns one line for each caller, without control characters. The zero value has none.
func (l LostAccess) Describe() (lines []string) {
	for _, c := range l.Callers {
		who := "client " + formatValue(c.ClientID)
		if c.APIKey != "" {
			who = "API key " + formatValue(c.APIKey)
		} else if c.KeyManager != residentManager {
			who += " at " + formatValue(c.KeyManager)
		}
		if c.Application != "" {
			who += " of application " + formatValue(c.Application)
		}
		lines = append(lines, who+" loses access: "+formatPath(c.Reason))
	}
	if more := l.Count - len(l.Callers); more > 0 {
		lines = append(lines, fmt.Sprintf("%d more callers lose access", more))
	}
	if l.Others != "" {
		lines = append(lines, "any other client of another key manager loses access: "+formatPath(l.Others))
	}
	return lines
}

// noteLostAccess notes whom the changes and deletions of APIs lock out.
func (p *Plan) noteLostAccess(ctx context.Context, _ *Folder) error {
	for _, s := range p.Steps {
		if s.kind.name != kindAPI || s.live == nil || !s.IsChange() {
			continue
		}
		body := object{"delete": object{"kind": "api", "name": s.name}}
		if s.Action == Update {
			api, _ := buildBody(s.finalMembers(), nil, false).(object)
			api["name"] = s.name
			delete(api, "owner")
			body = object{"api": api}
		}
		answer, err := p.cluster.call(ctx, Request{Method: http.MethodPost, Path: tenantPrefix(s.tenant) + "/admin/v1/rules/preview", Body: body})
		if hasStatus(err, http.StatusBadRequest) { // it may name a new key manager; a dry run finds the real mistakes
			s.addNote("the server cannot tell yet whether callers lose access")
			continue
		}
		var preview struct {
			Lost LostAccess `json:"loses_access"`
		}
		if err == nil {
			err = decodeJSON(answer.Body, &preview)
		}
		if err != nil {
			return fmt.Errorf("find out who loses access to %s: %w", s.target, err)
		}
		lines := preview.Lost.Describe()
		s.Notes = append(s.Notes, lines...)
		subscribes := func(other *Step) bool {
			isSubscription := other.kind.name == kindSubscription && other.doc != nil && other.IsChange()
			return isSubscription && other.tenant == s.tenant && other.doc.spec["api"] == s.name
		}
		if len(lines) > 0 && slices.ContainsFunc(p.Steps, subscribes) {
			s.addNote("that does not count the subscriptions that this plan changes afterwards")
		}
	}
	return nil
}
