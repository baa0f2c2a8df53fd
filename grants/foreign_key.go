package grants

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// maxRootClientID limits the ID of another server's client in the claim root_client, in bytes.
const maxRootClientID = 255

// claimsReader is the type of Config.ReadExternal.
type claimsReader = func(*state.KeyManager, *verify.Claims) verify.Claims

// readBy returns the claims of a token of m as a gateway would see them.
func (x *assertion) readBy(readClaims claimsReader, m *state.KeyManager) verify.Claims {
	if x.introspected != nil {
		return *x.introspected
	}
	return readClaims(m, x.claims)
}

// foreignKeys holds the rows of the applications' keys that another key manager's token belongs to, under any name of its client.
type foreignKeys []*state.Subscriber

// findForeignKeys returns the client of x in the form of the claim root_client if x is another key manager's token, and its keys.
// They withhold what only a user's token may have, unless x is one. x may be nil. It refuses with code.
func findForeignKeys(readClaims claimsReader, in *Input, x *assertion, code oauth.Code) (client string, keys foreignKeys, err error) {
	if x == nil || readClaims == nil {
		return "", nil, nil
	}
	m := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer())
	if m == nil {
		return "", nil, nil
	}

	read := x.readBy(readClaims, m)
	if len(read.ClientID) > maxRootClientID {
		return "", nil, code.Withf("the presented token names a client whose ID has more than %d bytes", maxRootClientID)
	}

	for _, name := range listClientNames(&read) {
		key, err := in.View.Subscriber(state.ClientRef{Tenant: in.Tenant.GetId(), KeyManager: m.GetId(), ID: name})
		switch {
		case err != nil:
			return "", nil, err
		case key == nil:
			continue
		case key.GetSuspended():
			return "", nil, code.With("the presented token belongs to a suspended application")
		case len(key.GetForUsers()) > 0 && !core.StandsForUser(&read, false):
			key = proto.CloneOf(key)
			key.Withheld = append(key.Withheld, key.GetForUsers()...)
		}
		keys = append(keys, key)
	}
	return subscription.ForeignRootClient(m.GetId(), read.ClientID), keys, nil // also if it names none
}

// listClientNames returns each name that a token has for its client, unless it is too long to be recorded.
func listClientNames(read *verify.Claims) (names []string) {
	verify.ForEachTarget(read, func(kind, name string) bool {
		if kind == verify.KindClient && len(name) <= maxRootClientID {
			names = append(names, name)
		}
		return true
	})
	return names
}

// noteOutsideClient records the client of x, under each of its names, as one that stands behind the new token.
// Most assertions have none.
func (p *Pipeline) noteOutsideClient(in *Input, x *assertion, out *Decision, code oauth.Code) error {
	if x.claims == nil || x.isIDJAG() { // the client that an ID-JAG names is ours
		return nil
	}
	client, _, err := findForeignKeys(p.cfg.ReadExternal, in, x, code)
	if client == "" || err != nil {
		return err
	}
	m := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer())
	note := func(client string) {
		if client != out.RootClient && !slices.Contains(out.outsideClients, client) {
			out.outsideClients = append(out.outsideClients, client)
		}
	}
	read := x.readBy(p.cfg.ReadExternal, m)
	for _, name := range listClientNames(&read) {
		note(subscription.ForeignRootClient(m.GetId(), name))
	}
	return nil
}

// findCallersBehind returns the clients that a token comes from, but that none of its claims names. Gateways cannot see them.
func (x *tokenRequest) findCallersBehind() (all []*policy.Caller, err error) {
	for _, entry := range x.out.DerivedFrom {
		client, ok := strings.CutPrefix(entry, verify.KindClient+":")
		if !ok {
			continue
		}
		holder := policy.ForClient(x.in.View, x.in.Tenant, nil)
		holder.RootClient = client
		caller, err := holder.Caller()
		if err != nil {
			return nil, err
		}
		all = append(all, caller)
	}
	return all, nil
}

// markForeignKeys returns the entries by which a token ends when another server's key that it comes from loses one of its scopes.
func (p *Pipeline) markForeignKeys(x *tokenRequest) (entries []string, err error) {
	clients := []string{x.out.RootClient}
	for _, entry := range x.out.DerivedFrom {
		if client, ok := strings.CutPrefix(entry, verify.KindClient+":"); ok {
			clients = append(clients, client)
		}
	}
	for _, client := range clients {
		if ref := state.RootClientRef(x.in.Tenant.GetId(), client); ref.KeyManager != 0 {
			key, err := x.in.View.Subscriber(ref)
			if err != nil {
				return nil, err
			}
			if key != nil {
				entries = append(entries, p.markClient(key.GetName(), x.out.Scope)...)
			}
			if key != nil && !key.GetLimited() {
				entries = append(entries, markerEntry(state.NeedOfNoLimit.MarkerOf(key.GetName())))
			}
		}
	}
	return entries, nil
}

// limitToKeys leaves the scopes for which the tokens of these keys count. r checks roles by itself.
func (r *scopeRequest) limitToKeys(keys foreignKeys) {
	for _, key := range keys {
		limits := gatewayform.Subscriber(key)
		r.limitTo(func(scope string) bool { return limits.Allows(scope, true) })
	}
}

// standsForClient reports whether a JWT shows that it is a client's own token, as it is or as its key manager reads it.
func (a *assertions) standsForClient(in *Input, x *assertion) bool {
	plain := *x.claims
	mapping := verify.ClaimMapping{Reading: verify.Reading{ClientClaims: []string{"client_id", "azp", "cid", "appid"}}}
	_, _ = mapping.Apply(&plain) // it finds the names and marks in any case
	forms := []verify.Claims{plain}
	if m := in.View.KeyManagerOf(in.Tenant.GetId(), x.issuer.GetIssuer()); m != nil && a.readClaims != nil {
		forms = append(forms, x.readBy(a.readClaims, m))
	}
	return slices.ContainsFunc(forms, func(c verify.Claims) bool { return c.ForClient || c.NamesClient(x.subject) })
}
