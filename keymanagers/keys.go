package keymanagers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/fetchcache"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// refreshKeys is the interval between scheduled fetches of a key set.
	refreshKeys = 5 * time.Minute
	// coolDown is the minimum interval between fetches of one URL. Fetches for an unknown kid have their own
	// timer, so a key introduced just after a scheduled fetch is found quickly.
	coolDown = 30 * time.Second
	// fetches limits the concurrent key set fetches per tenant.
	fetches = 32
	// waitingFetches limits the queued key set fetches.
	waitingFetches = 65536
	// runLimit is how long one run keeps starting fetches. The rest wait for the next run, so one tenant's
	// slow servers do not delay other tenants.
	runLimit  = 10 * time.Second
	MaxKeySet = 128 << 10 // bytes
)

// TopicKeys names the node-to-node request that asks the leader to refetch a key manager's JWKS.
const TopicKeys = "keymanagers.keys"

// KeysConfig configures the fetching of external key managers' public keys. All fields are required.
type KeysConfig struct {
	View    state.ViewFunc
	Propose command.Propose
	// Fetch downloads the key set of m, up to limit bytes.
	Fetch func(ctx context.Context, v *state.View, m *state.KeyManager, limit int64) ([]byte, error)
	Now   func() time.Time
	// Leader returns the leader's node ID, or "" if unknown. Ask sends a request to a node.
	Leader func() string
	Ask    func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
	Log    *slog.Logger
}

// Keys fetches the JWKS of external key managers and stores them in the replicated state for gateways. Only
// the leader fetches, and it writes only changes. If a JWKS URL is unreachable, the stored keys stay in use.
// Keys is safe for concurrent use.
type Keys struct {
	cfg   KeysConfig
	queue *fairshare.Queue
	sets  fetchcache.Cache[keySet] // shared by all tenants

	mu    sync.Mutex
	dueAt map[string]time.Time // the next scheduled fetch, by sourceOf
}

// keySet is the fetch state of one JWKS URL.
type keySet struct {
	triedAt  time.Time
	askedAt  time.Time // last fetch for an unknown kid
	failures int       // in a row
	latest   []byte    // last result, reused until the cool-down ends
	skips    *verify.SkipReporter
	warnings []string // that were last logged
}

// NewKeys returns the job that refreshes third-party key sets.
func NewKeys(cfg KeysConfig) *Keys {
	return &Keys{cfg: cfg, queue: fairshare.New(fetches, waitingFetches), dueAt: map[string]time.Time{}}
}

// KeysURL returns a key manager's JWKS URL, or "" if it uses a PEM certificate or has no keys.
func KeysURL(m *state.KeyManager) string {
	if m.GetCertificatesKind() == CertificatesPEM {
		return ""
	}
	return cmp.Or(m.GetCertificates(), m.GetEndpoints().GetJwks())
}

// sourceOf names a key set by its URL and the TLS settings, so that one tenant's CA cannot vouch for another tenant's
// keys. It returns "" if there is nothing to fetch.
func sourceOf(m *state.KeyManager) string {
	if KeysURL(m) == "" {
		return ""
	}
	return KeysURL(m) + " " + servertls.Variant(m.GetTls())
}

// Run fetches all key sets that are due. It runs on the leader.
func (k *Keys) Run(ctx context.Context) error {
	v, err := k.cfg.View(ctx, state.Stale)
	if err != nil {
		return err
	}

	due, now := map[string][]*state.KeyManager{}, k.cfg.Now()
	used := map[string]bool{}
	k.mu.Lock()
	v.EachKeyManager(func(m *state.KeyManager) bool {
		source := sourceOf(m)
		used[source] = true
		stored := v.KeyManagerKeys(m.GetTenant(), m.GetName())
		if m.GetName() != match.Resident && (stored.GetId() != m.GetId() || k.isDue(source, now)) {
			due[source] = append(due[source], m)
		}
		return true
	})
	maps.DeleteFunc(k.dueAt, func(source string, _ time.Time) bool { return !used[source] })
	k.mu.Unlock()

	k.sets.Sweep(func(key fetchcache.Key, s *keySet) bool {
		if now.Sub(s.triedAt) >= coolDown {
			s.latest = nil
		}
		return used[key.URL]
	})

	run, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	var all sync.WaitGroup
	for _, managers := range due {
		all.Go(func() {
			leave, err := k.queue.AcquireSlot(run, quotaTenant(managers), 1)
			if err != nil {
				return // the next run retries
			}
			defer leave()
			if err := k.syncKeySet(ctx, v, managers, false); err != nil && ctx.Err() == nil {
				k.cfg.Log.Warn("can't fetch the keys of a key manager; the last known keys stay in use",
					"key_manager", managers[0].GetName(), "tenant", managers[0].GetTenant(), "url", KeysURL(managers[0]), "err", err)
			}
		})
	}
	all.Wait()
	return ctx.Err()
}

// quotaTenant returns the tenant that is charged for fetching a JWKS that the given key managers share. Each
// tenant has a limit on concurrent fetches. It returns "" if the key managers belong to different tenants, so
// that one tenant at its limit cannot delay the others.
func quotaTenant(managers []*state.KeyManager) string {
	first := managers[0].GetTenant()
	for _, m := range managers {
		if m.GetTenant() != first {
			return ""
		}
	}
	return first
}

// isDue reports whether the key set of a source should be fetched now. The first fetch of each one gets a random
// delay, so that a new leader does not fetch all sets at once. The caller must hold mu.
func (k *Keys) isDue(source string, now time.Time) bool {
	if source == "" {
		return false
	}
	dueAt, ok := k.dueAt[source]
	if !ok {
		k.dueAt[source] = now.Add(rand.N(refreshKeys))
	}
	return ok && !now.Before(dueAt)
}

// syncKeySet fetches the JWKS that the managers share, unless it was just fetched, and stores it for each one whose
// keys changed. If they have no URL, it uses each key manager's configured certificate. asked means that a token
// with an unknown kid triggered the fetch, which then has its own rate limit.
func (k *Keys) syncKeySet(ctx context.Context, v *state.View, managers []*state.KeyManager, asked bool) error {
	url, document := KeysURL(managers[0]), []byte(nil)
	var err error
	if url != "" {
		document, err = k.fetchKeySet(ctx, v, managers[0], asked)
		if err != nil || document == nil {
			return err
		}
	}

	for _, m := range managers {
		keys := document
		if url == "" {
			if keys, err = certificateKeys(m); err != nil {
				return err
			}
		}

		stored := v.KeyManagerKeys(m.GetTenant(), m.GetName())
		if stored != nil && stored.GetId() == m.GetId() && bytes.Equal(stored.GetJwks(), keys) {
			continue
		}

		record := &state.KeyManagerKeys{Tenant: m.GetTenant(), Name: m.GetName(), Id: m.GetId(), Jwks: keys}
		err := k.cfg.Propose.Commit(ctx, &command.PutKeyManagerKeys{Keys: record, Expect: m.GetGeneration()})
		if err != nil && !errors.Is(err, command.Stale) && !errors.Is(err, command.NotFound) { // it was changed or deleted meanwhile
			return err
		}
	}
	return nil
}

// fetchKeySet fetches and normalizes m's JWKS. If the last attempt was recent, it instead returns the
// cached set, or nil. asked is true if a token with an unknown kid triggered the fetch. Such fetches have
// their own rate limit.
func (k *Keys) fetchKeySet(ctx context.Context, v *state.View, m *state.KeyManager, asked bool) ([]byte, error) {
	var fetchErr error
	// Even during a cool-down, wait for a running fetch. Otherwise the caller might store older keys after newer ones.
	never := func(keySet) bool { return false }
	s, err := k.sets.Get(ctx, fetchcache.Key{URL: sourceOf(m)}, never, func(s keySet) (keySet, error) {
		now, last := k.cfg.Now(), s.triedAt
		if asked {
			last = s.askedAt
		}
		if !last.IsZero() && now.Sub(last) < coolDown {
			return s, nil
		}

		if asked && !s.triedAt.IsZero() { // the very first fetch does not start the unknown-kid timer
			s.askedAt = now
		}
		s.triedAt = now
		fetchErr = k.download(ctx, v, m, &s)
		return s, nil // a failure starts the cool-down too
	})
	if err != nil {
		return s.latest, err
	}
	return s.latest, fetchErr
}

// download fetches m's JWKS into s, and schedules the next fetch.
func (k *Keys) download(ctx context.Context, v *state.View, m *state.KeyManager, s *keySet) error {
	url := KeysURL(m)
	body, err := k.cfg.Fetch(ctx, v, m, MaxKeySet)
	if err == nil {
		body, err = k.reduceKeySet(url, s, body)
	}

	wait := refreshKeys
	if err != nil { // exponential backoff
		wait = min(refreshKeys, coolDown<<min(s.failures, 4))
		s.failures++
	} else {
		s.failures = 0
		s.latest = body
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.dueAt[sourceOf(m)] = s.triedAt.Add(wait - wait/10 + rand.N(wait/5))
	return outbound.Explain(url, err)
}

// reduceKeySet returns a JWKS with only the usable signing keys of document, sorted by key ID. Callers can
// compare two results without seeing changes in order or in unused fields. It logs each unusable key once.
func (k *Keys) reduceKeySet(url string, s *keySet, document []byte) ([]byte, error) {
	set, err := verify.ReadJWKS(document)
	if errors.Is(err, verify.ErrNoKey) { // that is an answer: the server has withdrawn its keys
		k.cfg.Log.Warn("the key set of a key manager has no usable key, so its JWTs are refused", "url", url)
	} else if err != nil {
		return nil, err
	}

	s.skips = cmp.Or(s.skips, new(verify.SkipReporter))
	for _, key := range s.skips.FindNew(set.Skipped) {
		k.cfg.Log.Warn("a key of a key manager is skipped; tokens signed with that key are refused", "url", url, "kid", key.ID, "position", key.Position, "reason", key.Reason)
	}
	if !slices.Equal(s.warnings, set.Warnings) && set.Warnings != nil {
		k.cfg.Log.Warn("the key set of a key manager breaks RFC 7517 or 7518, but can be read", "url", url, "warnings", set.Warnings)
	}
	s.warnings = set.Warnings

	slices.SortFunc(set.Keys, func(a, b verify.Key) int { return cmp.Or(strings.Compare(a.ID, b.ID), strings.Compare(a.Alg, b.Alg)) })
	return verify.AppendJWKS(nil, set.Keys), nil
}

// certificateKeys builds a key set from a key manager's PEM certificate, or an empty set if it has none.
func certificateKeys(m *state.KeyManager) ([]byte, error) {
	if m.GetCertificatesKind() != CertificatesPEM {
		return []byte(`{"keys":[]}`), nil // its tokens are introspected
	}
	all, err := verify.ParsePEM(m.GetCertificates())
	if err != nil {
		return nil, err
	}
	key, err := verify.KeyOf(all[0])
	return verify.AppendJWKS(nil, []verify.Key{key.Key}), err
}

// RequestRefresh asks the leader to refetch and store a key manager's keys, and waits. Call it for a token
// that they do not verify. Such fetches happen at most once per 30 seconds and URL.
func (k *Keys) RequestRefresh(ctx context.Context, tenant, name string) error {
	leader := k.cfg.Leader()
	if leader == "" {
		return command.ErrUnavailable
	}
	body, err := json.Marshal([2]string{tenant, name})
	if err != nil {
		return err
	}
	_, err = k.cfg.Ask(ctx, leader, TopicKeys, body)
	return err
}

// HandleRefresh runs on the leader and serves a node's request to refetch a key manager's JWKS.
func (k *Keys) HandleRefresh(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var asked [2]string
	if err := json.Unmarshal(body, &asked); err != nil {
		return nil, fmt.Errorf("decode a key refresh request: %w", err)
	}
	v, err := k.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}
	m := v.KeyManager(asked[0], asked[1])
	if m == nil || m.GetName() == match.Resident {
		return nil, nil
	}
	leave, err := k.queue.AcquireSlot(ctx, m.GetTenant(), 1)
	if err != nil {
		return nil, err
	}
	defer leave()
	return nil, k.syncKeySet(ctx, v, []*state.KeyManager{m}, true)
}
