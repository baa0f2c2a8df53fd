package grants

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// maxActors limits the length of a delegation chain in the act claim.
const maxActors = 8

// actor is one level of an act claim (RFC 8693 §4.1). Act holds the previous actor.
type actor struct {
	Issuer   string `json:"iss,omitempty"` // empty for this server
	Subject  string `json:"sub,omitempty"`
	ClientID string `json:"client_id,omitempty"`
	Act      *actor `json:"act,omitempty"`
}

var errChain = errors.New("the act claim does not follow RFC 8693 §4.1, or the delegation chain is too long")

// buildActClaim returns the act claim for exchanging subject token s, and enforces may_act (RFC 8693 §4.4).
// It keeps earlier actors and adds the subject of actor token a. Without an actor token it adds the client,
// unless the client presents its own token or may impersonate.
func buildActClaim(in *Input, s, a *presentedToken) ([]byte, error) {
	refuse := func(err error) error { return oauth.InvalidRequest.Withf("subject_token: %s", err) }
	before, depth, err := parseActor(string(s.act), s.issuer, 0)
	if err != nil {
		return nil, refuse(err)
	}

	next := &actor{Subject: in.Client.GetId(), Act: before}
	if a != nil {
		if a.act != nil {
			return nil, oauth.InvalidRequest.With("actor_token is a delegated token itself; send the actor's own token")
		}
		next = &actor{Issuer: a.issuer, Subject: a.subject, Act: before}
	}
	if err := checkMayAct(in, s, next, a); err != nil {
		return nil, err
	}

	if in.Client.GetAgent() != nil {
		return agentActClaim(in, s, next, depth)
	}
	mayImpersonate := in.Client.GetExchangeImpersonation() && in.Client.IsApproved()
	if a == nil && (mayImpersonate || s.client == in.Client.GetId()) {
		next = before
		depth--
	}

	switch {
	case next == nil:
		return nil, nil
	case depth >= maxActors:
		return nil, refuse(errChain)
	}
	return json.Marshal(next)
}

func (s *presentedToken) findMayAct() json.RawMessage {
	if s.external != nil {
		return s.external.findLimit("may_act")
	}
	return s.local.MayAct
}

// checkMayAct rejects a token exchange if the subject token s has a may_act claim that does not match next,
// the party that will act for the subject. `a` is the request's actor_token, or nil if there is none.
func checkMayAct(in *Input, s *presentedToken, next *actor, a *presentedToken) error {
	raw := s.findMayAct()
	if raw == nil || string(raw) == "null" {
		return nil
	}

	refusal := oauth.InvalidRequest.With("the may_act claim of subject_token names a different actor")
	mayAct := map[string]json.RawMessage{}
	if json.Unmarshal(raw, &mayAct) != nil || len(mayAct) == 0 {
		return refusal
	}

	issuer, client := next.Issuer, in.Client.GetId()
	// Without iss, may_act refers to this server or to the subject token's issuer, never to a third party.
	if mayAct["iss"] == nil && issuer != "" && issuer != s.issuer {
		return refusal
	}
	issuer = cmp.Or(issuer, in.Issuer)
	if a != nil {
		client = a.client
	}

	for name, value := range mayAct {
		var want string
		actual, known := map[string]string{"sub": next.Subject, "iss": issuer, "client_id": client}[name]
		if !known || json.Unmarshal(value, &want) != nil || want == "" || want != actual {
			return refusal // a field that cannot be compared matches no actor
		}
	}
	return nil
}

// parseActor parses an act claim (RFC 8693 §4.1) and its nested act claims. depth is the number of actors
// already in the chain, and the int result is the new total. issuer is the default for an actor without iss.
// Only iss, sub, client_id and act are kept.
func parseActor(raw, issuer string, depth int) (*actor, int, error) {
	if raw == "" || raw == "null" {
		return nil, depth, nil
	}
	if depth >= maxActors {
		return nil, 0, errChain
	}

	members, ok := verify.Members(raw)
	a, earlier := &actor{Issuer: issuer}, ""
	for _, m := range members {
		isText := true
		switch {
		case m.Value == "null":
		case m.Name == "iss":
			a.Issuer, isText = m.Text()
		case m.Name == "sub":
			a.Subject, isText = m.Text()
		case m.Name == "client_id":
			a.ClientID, isText = m.Text()
		case m.Name == "act":
			earlier = m.Value
		}
		ok = ok && isText
	}
	if !ok {
		return nil, 0, errChain
	}
	if a.Issuer == "" { // with an empty iss, another issuer could name an actor of this server
		a.Issuer = issuer
	}

	tooLong := len(a.Subject) > maxSubject || len(a.ClientID) > maxSubject || len(a.Issuer) > issuers.MaxNameBytes
	if a.Subject == "" && a.ClientID == "" || tooLong {
		return nil, 0, errChain
	}

	var err error
	a.Act, depth, err = parseActor(earlier, issuer, depth+1)
	return a, depth, err
}

// jsonField returns the named field of a JSON object, or nil if the field is missing or object is empty.
func jsonField(object, name string) (json.RawMessage, error) {
	if object == "" {
		return nil, nil
	}
	all := map[string]json.RawMessage{}
	if err := json.Unmarshal([]byte(object), &all); err != nil {
		return nil, err
	}
	return all[name], nil
}
