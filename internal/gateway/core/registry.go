package core

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// isRegistryKind reports whether events of this kind describe a key manager, an API, an API key or who may call an API.
func isRegistryKind(kind string) bool {
	switch kind {
	case wire.KindManager, wire.KindAPI, wire.KindAPIKeyHash, wire.KindSubscriber, wire.KindSubscription:
		return true
	}
	return false
}

// withRegistry applies the key manager and API changes in events and returns the resulting keyring. It does
// not modify k. A key manager or API whose new definition is invalid is disabled.
func (k *keyring) withRegistry(events []*wire.Event, log *slog.Logger) (*keyring, error) {
	if len(events) == 0 {
		return k, nil
	}

	last := make(map[[3]string]int, len(events)) // each event has the full definition, so the last one wins
	for i, e := range events {
		last[[3]string{e.Kind, e.Tenant, e.Target}] = i
	}

	c := k.beginChange()
	c.next.apiKeys = k.apiKeys.withEvents(events, log)
	c.next.unsupported = make(map[[2]string][]byte, len(k.unsupported))
	maps.Copy(c.next.unsupported, k.unsupported)

	for i, e := range events {
		switch {
		case isAPIKeyKind(e.Kind):
		case last[[3]string{e.Kind, e.Tenant, e.Target}] != i:
		case e.Kind == wire.KindSubscriber:
			c.applySubscriber(e, log)
		case e.Kind == wire.KindSubscription:
			c.applySubscription(e, log)
		case e.Kind == wire.KindAPI:
			c.applyAPI(e, log)
		case e.Target == match.Resident && e.Tenant != "":
			c.applyBuiltIn(e, k)
		default:
			c.applyManager(e, k, log)
		}
	}
	return c.done()
}

// withFetchedManager is withRegistry for the definition of a key manager that a node has sent on request. A poll that
// is still on its way may bring an older one, without the keys that were asked for, and that must not replace it.
func (k *keyring) withFetchedManager(e *wire.Event, log *slog.Logger) (*keyring, error) {
	next, err := k.withRegistry([]*wire.Event{e}, log)
	if err != nil {
		return nil, err
	}
	key := [2]string{e.Tenant, e.Target}
	if p := next.findVerifier(key); p != nil && p != k.findVerifier(key) { // nobody else has seen p yet
		p.fetchedAt = e.Seq
	}
	return next, nil
}

// replaceRegistry returns a copy of k without the third-party key managers and API definitions that it
// received from the cluster earlier. The copy instead has those in events, which come from a full snapshot.
func (k *keyring) replaceRegistry(events []*wire.Event, log *slog.Logger) (*keyring, error) {
	fresh, err := newKeyring(k.apis)
	if err != nil {
		return nil, err
	}
	fresh.at = k.at
	fresh.only = k.only
	fresh.covers = k.covers
	c := fresh.beginChange()
	for _, p := range k.verifiers {
		if !p.listed {
			continue
		}
		if p.manager.Disabled {
			p = p.withEnabled(true)
		}
		c.put(nil, p)
	}
	if fresh, err = c.done(); err != nil {
		return nil, err
	}
	return fresh.withRegistry(events, log)
}

func (p *verifier) withEnabled(enabled bool) *verifier {
	next, m := *p, *p.manager
	m.Disabled = !enabled
	next.manager = &m
	return &next
}

// applyBuiltIn enables or disables a tenant's built-in key manager according to an event.
func (c *change) applyBuiltIn(e *wire.Event, k *keyring) {
	var in wire.Manager
	disabled := json.Unmarshal(e.Data, &in) != nil || !bytes.Equal(e.Data, []byte("null")) && !in.Enabled
	next := make(map[string]bool, len(c.next.off)+1)
	for tenant := range c.next.off {
		next[tenant] = true
	}
	if delete(next, e.Tenant); disabled {
		next[e.Tenant] = true
	}
	c.next.off = next
	if old := k.residentVerifier(e.Tenant); old != nil && old.manager.Disabled != disabled {
		c.put(old, old.withEnabled(!disabled))
	}
}

// applyManager adds, updates or removes a third-party key manager according to an event.
func (c *change) applyManager(e *wire.Event, k *keyring, log *slog.Logger) {
	key := [2]string{e.Tenant, e.Target}
	old := k.findVerifier(key)
	if old != nil && e.Seq < old.fetchedAt {
		return
	}
	if bytes.Equal(e.Data, []byte("null")) {
		c.removeManager(old)
		return
	}
	var in wire.Manager
	err := json.Unmarshal(e.Data, &in)
	matchesEvent := in.Name == e.Target && in.Global == (e.Tenant == "")
	if err != nil || !matchesEvent || in.Tenant == "" {
		log.Error("a node sent an invalid key manager definition; its tokens are refused", "tenant", e.Tenant, "name", e.Target)
		if old != nil {
			c.put(old, old.withEnabled(false))
		}
		return
	}
	next := newVerifier(&in, log)
	next.event = &wire.Event{Seq: e.Seq, Tenant: e.Tenant, Kind: e.Kind, Target: e.Target, Data: bytes.Clone(e.Data)}
	if old != nil && old.event != nil && bytes.Equal(old.event.Data, e.Data) {
		next = old
	} else if old != nil && old.refresh != nil {
		next.refresh = old.refresh
		next.lanes = old.lanes
	}
	c.put(old, next)
}

// newVerifier builds a verifier from a key manager definition. It logs and skips invalid rules.
func newVerifier(in *wire.Manager, log *slog.Logger) *verifier {
	log = log.With("tenant", in.Tenant, "key_manager", in.Name)
	if unknown := in.UnknownFeatures(); len(unknown) > 0 {
		log.Error("a key manager requires features that this gateway lacks, so its tokens are refused; upgrade the gateway",
			"features", unknown)
	}
	rules := in.BuildRules()
	for _, err := range rules.Invalid {
		log.Error("ignoring an invalid rule of a key manager", "error", err)
	}

	p := &verifier{
		manager: rules.Match, jwks: in.JWKS, introspectJWTs: !in.SelfValidateJWT, refresh: &refresher{},
		lanes: newLanes(), reading: rules.Claims, lifetime: rules.Lifetime,
	}
	if len(in.JWKS) > 0 {
		var err error
		if p.keys, err = keySet(in.JWKS); err != nil && !errors.Is(err, verify.ErrNoKey) {
			log.Warn("the key manager has no usable signing key; its JWTs are refused until it has one", "error", err)
		} else if err == nil && in.Pinned {
			p.pinned, _ = verify.ParseJWKS(in.JWKS) // already parsed successfully above
		}
	}
	return p
}

// applyAPI adds, updates or removes an API according to an event.
func (c *change) applyAPI(e *wire.Event, log *slog.Logger) {
	key := [2]string{e.Tenant, e.Target}
	delete(c.next.unsupported, key)
	if bytes.Equal(e.Data, []byte("null")) {
		c.GoneAPIs = append(c.GoneAPIs, key)
		return
	}
	in, err := wire.ParseAPI(e.Data)
	matchesEvent := in.Name == e.Target && in.Tenant == e.Tenant
	if err != nil || !matchesEvent || len(in.KeyManagerIDs) != len(in.KeyManagers) {
		log.Error("a node sent an invalid API definition; all tokens are refused for this API", "tenant", e.Tenant, "name", e.Target)
		in = wire.API{Tenant: e.Tenant, Name: e.Target}
	}
	if unknown := in.UnknownFeatures(); len(unknown) > 0 {
		log.Error("an API requires features that this gateway lacks, so all its requests are refused; upgrade the gateway",
			"tenant", e.Tenant, "name", e.Target, "features", unknown)
		c.next.unsupported[key] = bytes.Clone(e.Data)
	}
	c.APIs = append(c.APIs, in.BuildRules())
}

// registryEvents yields the key managers and APIs as events for the cache file, numbered from 1.
func (k *keyring) registryEvents(yield func(*wire.Event) bool) {
	seq := uint64(0)
	put := func(e wire.Event) bool {
		seq++
		e.Seq = seq
		return yield(&e)
	}

	if !k.apiKeys.putEvents(put) || !k.putSubscriptions(put) {
		return
	}
	for tenant := range k.off {
		if !put(wire.Event{Tenant: tenant, Kind: wire.KindManager, Target: match.Resident, Data: []byte(`{"enabled":false}`)}) {
			return
		}
	}
	for _, p := range k.verifiers {
		if p.event != nil && !put(*p.event) {
			return
		}
	}

	k.table.EachAPI(func(a *match.API) bool {
		if a.Tenant == "" { // from Config.APIs
			return true
		}
		data := k.unsupported[[2]string{a.Tenant, a.Name}]
		if data == nil {
			data, _ = wire.EncodeAPI(wire.DescribeAPI(a))
		}
		return put(wire.Event{Tenant: a.Tenant, Kind: wire.KindAPI, Target: a.Name, Data: data})
	})
}
