package wso2

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/verify"
)

// WSO2's gateways refuse a JWT by its jti, or if its iat is earlier than the time that is listed for its client or its subject.
// This file turns Keyraft's revocations into those three lists.

type (
	revokedJWT struct {
		ID      string `json:"jwt_signature"`
		Expires int64  `json:"expiry_time"` // Unix milliseconds, like all times below
	}
	revokedSubject struct {
		ID           string `json:"entityId"`
		Type         string `json:"entityType"`
		At           int64  `json:"revocationTime"`
		Organization string `json:"organization"`
	}
	revokedClient struct {
		ID           string `json:"consumerKey"`
		At           int64  `json:"revocationTime"`
		Type         string `json:"type"`
		Organization string `json:"organization"`
	}
)

// cutoff ends the tokens that were issued before a time.
type cutoff struct {
	at     int64 // Unix milliseconds; 0 ends nothing
	tenant string
}

// cutoffs has the latest cutoff for each name. WSO2 ignores issuers and organizations, so a second entry would replace the first.
type cutoffs map[string]cutoff

func (all cutoffs) raise(name, tenant string, at int64) {
	if at > all[name].at {
		all[name] = cutoff{at, tenant}
	}
}

// group is the target of a revocation that stands for many clients: an application or a key manager.
type group struct {
	scope        outside.Namespace
	kind, target string
}

// revokedLists collects what has ended in some tenants.
type revokedLists struct {
	view    *state.View
	tenants map[string]bool
	now     int64 // Unix milliseconds

	clients, users cutoffs
	programs       cutoffs // clients as the subjects of their own tokens
	groups         map[group]int64
}

// concerns reports whether a revocation can end a token in one of the tenants.
func (n *revokedLists) concerns(e *state.Event) bool {
	scope := outside.Namespace{Tenant: e.GetTenant(), Issuer: e.GetIssuer()}
	return n.tenants[scope.Tenant] || scope.IsGlobal()
}

// endOf returns the first millisecond after a second, because Keyraft's cutoffs include their second.
func endOf(second int64) int64 { return (second + 1) * 1000 }

// cutoffOf returns the time before which a revocation ends all tokens.
func (n *revokedLists) cutoffOf(e *state.Event) int64 {
	switch {
	case e.GetIssuedBefore() != 0:
		return endOf(e.GetIssuedBefore())
	case e.GetIssuer() != "": // it also ends what that server issues later
		return e.GetExpiresAt() * 1000
	}
	return n.now // it goes by event numbers, which WSO2 does not read
}

// addRevocation notes a revocation of anything but a single token.
func (n *revokedLists) addRevocation(e *state.Event) {
	if !n.concerns(e) {
		return
	}
	name, tenant, at := e.GetTarget(), e.GetTenant(), n.cutoffOf(e)
	switch e.GetKind() {
	case verify.KindClient:
		n.clients.raise(name, tenant, at)
	case verify.KindSubject:
		n.users.raise(name, tenant, at)
		if n.view.Client(tenant, name) != nil || e.GetIssuer() != "" { // another server's subject may be either
			n.programs.raise(name, tenant, at)
		}
	default:
		g := group{outside.Namespace{Tenant: tenant, Issuer: e.GetIssuer()}, e.GetKind(), name}
		n.groups[g] = max(n.groups[g], at)
	}
}

// addOwnClients adds the tenant's clients whose tokens have ended with their application, or with all others, as in a restore.
func (n *revokedLists) addOwnClients(tenant string) {
	scope := outside.Namespace{Tenant: tenant}
	all := n.groups[group{scope, verify.KindKeyManager, state.ResidentKeyManager}]
	n.view.EachClient(tenant, func(c *state.Client) {
		n.clients.raise(c.GetId(), tenant, max(all, n.groups[group{scope, verify.KindApplication, c.GetApplication()}]))
	})
}

// addKeysElsewhere adds the applications' keys at other key managers, if they are suspended or all tokens there have ended. Keyraft
// does not know the other clients of those servers.
func (n *revokedLists) addKeysElsewhere(tenant string) error {
	const pageSize = 1000
	all := map[uint64]int64{}
	for _, m := range n.view.KeyManagers(tenant) {
		for _, scope := range outside.Namespaces(tenant, m.GetId(), m.GetGlobal()) {
			all[m.GetId()] = max(all[m.GetId()], n.groups[group{scope, verify.KindKeyManager, outside.AllTokens}])
		}
	}
	for after := ""; ; {
		page, err := n.view.FindSubscribers(tenant, after, pageSize)
		for _, s := range page {
			after = s.GetName()
			manager, client := subscription.ClientIn(after)
			if at, isPresent := all[manager]; isPresent && manager != 0 {
				if s.GetSuspended() {
					at = state.KeptForGood * 1000
				}
				n.clients.raise(client, tenant, at)
			}
		}
		if err != nil || len(page) < pageSize {
			return err
		}
	}
}

func (n *revokedLists) collect() (err error) {
	for _, kind := range [...]string{verify.KindClient, verify.KindSubject, verify.KindApplication, verify.KindKeyManager} {
		err = errors.Join(err, n.view.EachRevocation(kind, n.addRevocation))
	}
	for _, tenant := range slices.Sorted(maps.Keys(n.tenants)) {
		n.addOwnClients(tenant)
		err = errors.Join(err, n.addKeysElsewhere(tenant))
	}
	return err
}

// listWriter writes the lists of one JSON object. After an error it writes nothing more.
type listWriter struct {
	out   *bufio.Writer
	comma string
	err   error
}

func (w *listWriter) writeText(text string) {
	if w.comma = ""; w.err == nil {
		_, w.err = w.out.WriteString(text)
	}
}

func (w *listWriter) writeItem(item any) {
	if w.err != nil {
		return
	}
	var line []byte
	line, w.err = json.Marshal(item)
	w.writeText(w.comma + string(line))
	w.comma = ","
}

func (w *listWriter) writeCutoffs(all cutoffs, item func(name string, at int64, domain string) any) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		w.writeItem(item(name, all[name].at, oauth.WSO2Domain(all[name].tenant)))
	}
}

// WriteRevoked writes the ended tokens, subjects and clients of the given tenants as the JSON response of WSO2's revokedjwt
// endpoint. now is in Unix milliseconds. The tokens are streamed from memory, where v stays consistent even if writing is slow.
func WriteRevoked(to io.Writer, v *state.View, tenants map[string]bool, now int64) error {
	n := &revokedLists{
		view: v, tenants: tenants, now: now, clients: cutoffs{}, users: cutoffs{}, programs: cutoffs{}, groups: map[group]int64{},
	}
	if err := n.collect(); err != nil {
		return err
	}
	w := &listWriter{out: bufio.NewWriterSize(to, 64<<10)}
	w.writeText(`{"revokedJWTList":[`)
	err := v.EachRevocation(verify.KindToken, func(e *state.Event) {
		if n.concerns(e) {
			w.writeItem(revokedJWT{e.GetTarget(), e.GetExpiresAt() * 1000})
		}
	})
	if err != nil {
		return err
	}
	w.writeText(`],"revokedJWTSubjectEntityList":[`)
	w.writeCutoffs(n.users, func(id string, at int64, domain string) any { return revokedSubject{id, "USER_ID", at, domain} })
	w.writeCutoffs(n.programs, func(id string, at int64, domain string) any { return revokedSubject{id, "CLIENT_ID", at, domain} })
	w.writeText(`],"revokedJWTConsumerKeyList":[`)
	w.writeCutoffs(n.clients, func(id string, at int64, domain string) any { return revokedClient{id, at, "consumerKey", domain} })
	if w.writeText("]}"); w.err != nil {
		return w.err
	}
	return w.out.Flush()
}
