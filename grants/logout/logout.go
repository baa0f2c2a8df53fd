// Package logout implements OpenID Connect Back-Channel Logout 1.0. When a session ends, it sends a logout
// token to each client that used the session and has a backchannel_logout_uri.
//
// Delivery is best effort, because the session and its tokens are already revoked. The node retries a few
// times in the background and then gives up. Notifier is safe for concurrent use.
package logout

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/tokens"
)

const (
	maxQueued          = 8192 // further deliveries are dropped
	maxQueuedPerClient = 256  // further ones name only the user
	maxActivePerTenant = 8    // concurrent requests
	maxActivePerClient = 2    // concurrent requests
	deliveryTimeout    = 10 * time.Second
	// lifetime is the lifetime of a logout token in seconds. §2.4 recommends at most two minutes.
	lifetime = 120
	// tokenType is the typ header that distinguishes a logout token from an ID token (§2.4).
	tokenType = "logout+jwt"
	event     = "http://schemas.openid.net/event/backchannel-logout"
)

// retryDelays returns the delay before each retry of a failed delivery.
func retryDelays() []time.Duration {
	return []time.Duration{time.Second, 5 * time.Second, 25 * time.Second}
}

// Config configures the delivery of back-channel logout tokens to clients. Only Log is optional.
type Config struct {
	View     state.ViewFunc
	Minter   *tokens.Minter
	Keys     *tokens.SigningKeys
	Subjects *tokens.Subjects
	// ClientKeys returns a client's JWK set that contains an encryption key for alg.
	ClientKeys func(ctx context.Context, client *state.Client, alg string) ([]byte, error)
	// Post sends a form and returns an error unless the server accepts it.
	Post func(ctx context.Context, url string, form url.Values) error
	Now  func() time.Time
	Log  *slog.Logger
}

// Notifier sends logout tokens.
type Notifier struct {
	cfg    Config
	counts [3]atomic.Uint64

	mu      sync.Mutex
	ready   *sync.Cond // signals a due delivery or shutdown
	queues  map[address]*clientQueue
	turn    []address      // clients whose next delivery can start, in order
	count   int            // all deliveries, including active ones and those awaiting a retry
	held    map[string]int // count per tenant
	stopped bool
}

// address identifies the client that receives a logout notification.
type address struct{ tenant, client string }

// clientQueue holds one client's logout notifications, so that a slow client does not delay others.
type clientQueue struct {
	due     []delivery
	count   int // due, active or awaiting a retry
	working int // active
	queued  bool
}

// Outcomes of sending a back-channel logout notification, as counted in metrics.
const (
	delivered = iota
	failed
	dropped
)

// ResultNames returns the metric labels for the outcomes of a back-channel logout notification, in the order
// of the counts from Notifier.DeliveryCounts.
func ResultNames() [3]string { return [3]string{"delivered", "failed", "dropped"} }

// DeliveryCounts returns the numbers of back-channel logout notifications since startup, in the order
// delivered, failed, dropped.
func (n *Notifier) DeliveryCounts() (counts [3]uint64) {
	for i := range n.counts {
		counts[i] = n.counts[i].Load()
	}
	return counts
}

// delivery is a back-channel logout notification that tells one client that one session has ended.
type delivery struct {
	address
	user, sid string            // sid is "" for all of her sessions
	host      *state.TenantHost // host of the session, which determines the issuer
	tries     int               // failed attempts
}

// New validates the configuration and returns a Notifier.
func New(cfg Config) (*Notifier, error) {
	if cfg.View == nil || cfg.Minter == nil || cfg.Keys == nil || cfg.Subjects == nil ||
		cfg.ClientKeys == nil || cfg.Post == nil || cfg.Now == nil {
		return nil, errors.New("logout: Config needs View, Minter, Keys, Subjects, Post and Now")
	}

	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	n := &Notifier{cfg: cfg, queues: map[address]*clientQueue{}, held: map[string]int{}}
	n.ready = sync.NewCond(&n.mu)
	return n, nil
}

// NotifyLogout queues logout notifications for the clients of an ended session. It does not block.
func (n *Notifier) NotifyLogout(v *state.View, s *state.Session, clients []string) {
	v = tokens.AtLoginIssuer(v, s.GetTenant(), s.GetLoginIssuer())
	for _, id := range clients {
		if c := v.Client(s.GetTenant(), id); c == nil || c.GetBackchannelLogoutUri() == "" {
			continue
		}
		if !n.add(delivery{address: address{s.GetTenant(), id}, user: s.GetUser(), sid: s.GetId(), host: v.TenantHost()}) {
			n.counts[dropped].Add(1)
			n.cfg.Log.Warn("the logout queue is full; a client notification was dropped", "tenant", s.GetTenant(), "client_id", id)
		}
	}
}

// add queues a back-channel logout notification, or returns false if the queue is full. A tenant may add an entry only
// while it has fewer entries than the shared queue has free slots.
//
// A client with a long queue gets one notification for all further sessions of a user (§2.4). Otherwise she could keep a
// session there by opening many.
func (n *Notifier) add(d delivery) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	l := n.queues[d.address]
	if l != nil && l.count >= maxQueuedPerClient {
		d.sid = ""
		isSame := func(o delivery) bool { return o.user == d.user && o.sid == "" && reflect.DeepEqual(o.host, d.host) }
		if slices.ContainsFunc(l.due, isSame) {
			return true
		}
	}
	if n.held[d.tenant] >= maxQueued-n.count {
		return false
	}

	if l == nil {
		l = &clientQueue{}
		n.queues[d.address] = l
	}
	n.count++
	n.held[d.tenant]++
	l.count++
	l.due = append(l.due, d)
	n.scheduleQueue(d.address, l)
	return true
}

// scheduleQueue marks a client's queue as ready if it has a due delivery and is below its concurrency limit.
func (n *Notifier) scheduleQueue(a address, l *clientQueue) {
	if len(l.due) > 0 && l.working < maxActivePerClient && !l.queued {
		l.queued = true
		n.turn = append(n.turn, a)
		n.ready.Signal()
	}
}

// next blocks until a delivery is due. ok is false after shutdown.
func (n *Notifier) next() (d delivery, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.turn) == 0 && !n.stopped {
		n.ready.Wait()
	}
	if n.stopped {
		return d, false
	}
	a := n.turn[0]
	n.turn = n.turn[1:]
	l := n.queues[a]
	d = l.due[0]
	l.due = l.due[1:]
	l.queued = false
	l.working++
	n.scheduleQueue(a, l)
	return d, true
}

// done finishes a delivery attempt. A positive backoff schedules a retry after that delay.
func (n *Notifier) done(d delivery, backoff time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.queues[d.address]
	l.working--
	if backoff > 0 {
		time.AfterFunc(backoff, func() { n.requeueDelivery(d) })
	} else {
		n.count--
		if n.held[d.tenant]--; n.held[d.tenant] == 0 {
			delete(n.held, d.tenant)
		}
		if l.count--; l.count == 0 {
			delete(n.queues, d.address)
			return
		}
	}
	n.scheduleQueue(d.address, l)
}

func (n *Notifier) requeueDelivery(d delivery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.queues[d.address]
	l.due = append(l.due, d)
	n.scheduleQueue(d.address, l)
}

// Run sends queued notifications until ctx is done. Call it only once.
func (n *Notifier) Run(ctx context.Context) {
	stop := context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.stopped = true
		n.ready.Broadcast()
	})
	defer stop()
	var all sync.WaitGroup
	defer all.Wait()
	calls := fairshare.New(maxActivePerTenant, maxQueued)
	for d, ok := n.next(); ok; d, ok = n.next() {
		all.Go(func() {
			release, err := calls.AcquireSlot(ctx, d.tenant, 1)
			if err != nil {
				return // ctx has ended
			}
			defer release()
			attempt := d // a copy: the loop reads d again when it starts its next iteration
			pause := n.attemptDelivery(ctx, &attempt)
			n.done(attempt, pause)
		})
	}
}

// attemptDelivery tries a delivery once and returns the delay before a retry, or 0 for no retry.
func (n *Notifier) attemptDelivery(ctx context.Context, d *delivery) time.Duration {
	err := n.postLogoutToken(ctx, *d)
	if err == nil {
		n.counts[delivered].Add(1)
		return 0
	}
	if d.tries++; d.tries <= len(retryDelays()) {
		return retryDelays()[d.tries-1]
	}
	n.counts[failed].Add(1)
	n.cfg.Log.Warn("a client could not be notified of a logout", "tenant", d.tenant, "client_id", d.client, "error", err)
	return 0
}

// postLogoutToken sends a logout token to the client. It creates a new token each time, because the client's
// registration may have changed.
func (n *Notifier) postLogoutToken(ctx context.Context, d delivery) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	v, err := n.cfg.View(ctx, state.Local)
	if err != nil {
		return err
	}
	v = v.ForHost(d.host)
	client := v.Client(d.tenant, d.client)
	if client == nil || client.GetBackchannelLogoutUri() == "" {
		return nil // the client was deleted or no longer has a logout URI
	}
	token, err := n.token(ctx, v, client, d)
	if err != nil {
		return err
	}
	return n.cfg.Post(ctx, client.GetBackchannelLogoutUri(), url.Values{"logout_token": {string(token)}})
}

// token creates a logout token (Back-Channel Logout §2.4). It is encrypted if the client's ID tokens are.
func (n *Notifier) token(ctx context.Context, v *state.View, client *state.Client, d delivery) ([]byte, error) {
	issuer, err := n.cfg.Keys.Issuer(v, d.tenant)
	if err != nil {
		return nil, err
	}
	sub, err := n.cfg.Subjects.ForClient(v, client, d.user)
	if err != nil {
		return nil, err
	}

	var id [16]byte
	rand.Read(id[:]) // never fails: crypto/rand ends the process instead
	now := n.cfg.Now().Unix()
	claims := map[string]any{
		"iss": issuer, "aud": client.GetId(), "sub": sub.Subject, "iat": now, "exp": now + lifetime,
		"jti": base64.RawURLEncoding.EncodeToString(id[:]), "events": map[string]any{event: struct{}{}},
	}
	if d.sid != "" {
		claims["sid"] = d.sid
	}
	payload, err := json.Marshal(claims)
	if err != nil {
		return nil, err
	}

	var keys []byte
	if encryption := client.GetIdTokenEncryptedAlg(); encryption != "" {
		if keys, err = n.cfg.ClientKeys(ctx, client, encryption); err != nil {
			return nil, err
		}
	}

	signed, err := n.cfg.Minter.AppendSignedFor(ctx, nil, v, client, state.ForIDToken, tokenType, payload)
	if err != nil || client.GetIdTokenEncryptedAlg() == "" {
		return signed, err
	}
	return tokens.EncryptJWE(nil, keys, client.GetIdTokenEncryptedAlg(), client.GetIdTokenEncryptedEnc(), "JWT", signed)
}
