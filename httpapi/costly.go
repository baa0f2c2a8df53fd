package httpapi

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Cost says whether a route's requests wait for their tenant's turn (ADR 40).
type Cost uint8

// The costs of routes.
const (
	// Cheap requests cost the same in every tenant, or have a limit of their own. They take no place.
	Cheap Cost = iota + 1
	// Costly reads grow with the tenant. They hold a place while they compute.
	Costly
	// Lengthy reads wait for other servers, or stream. They have places of their own, and hold one until the answer is sent.
	Lengthy
)

// needsPlace errs on the safe side for a GET without a Cost: it waits needlessly rather than starving other tenants.
func (r *Route) needsPlace() bool { return r.Cost >= Costly || r.Cost == 0 && r.Method == "GET" }

const (
	maxPlaceWaiters = 512 // of each kind of place
	// A queue that has become slower than slowPlaceWait is cut to assuredWaiters, which is more than ordinary callers send at once.
	slowPlaceWait  = 5 * time.Second
	assuredWaiters = 64
	maxPlaceWait   = time.Minute
	dryRunTimeout  = time.Minute
	lengthyPlaces  = 4 // of one tenant
)

var errBusy = oauth.TemporarilyUnavailable.
	With("too many lists, exports or dry runs of this tenant are waiting at this node; send fewer at once, or try again shortly").
	WithRetryAfter(1)

// places holds what the costly requests of a node share.
type places struct {
	costly, lengthy *fairshare.Queue
	unsent          *unsentAnswers
}

// newPlaces leaves half of the cores to others while one tenant is busy.
func newPlaces() *places {
	return &places{
		costly:  fairshare.New(runtime.GOMAXPROCS(0)/2, maxPlaceWaiters).LimitWait(slowPlaceWait, assuredWaiters),
		lengthy: fairshare.New(lengthyPlaces, maxPlaceWaiters).LimitWait(slowPlaceWait, assuredWaiters),
		unsent:  newUnsentAnswers(),
	}
}

// PlaceLoad returns the number of requests that hold or wait for a place, and the total number that a full queue has refused.
func (s *Server) PlaceLoad() (present int, refused uint64) {
	present, refused = s.places.costly.Load()
	morePresent, moreRefused := s.places.lengthy.Load()
	return present + morePresent, refused + moreRefused
}

// share names whose turn a request uses. The caller is "" for a tenant's whole share.
type share struct{ tenant, caller string }

// turn is a costly request's claim on a place. It is a user value of the request, so fasthttp closes it once the answer is sent.
type turn struct {
	places    *places
	share     share
	isLengthy bool
	stopWatch func()
	unsent    int // bytes of its answer

	mu    sync.Mutex
	leave func() // nil while it holds no place
}

type turnKey struct{}

func turnOf(c *fasthttp.RequestCtx) *turn {
	t, _ := c.UserValue(turnKey{}).(*turn)
	return t
}

// AwaitPlace waits until a request to a Costly or Lengthy route may work, and does nothing for other routes. The handler calls it
// once it knows who asks. tenant is the caller's own, or "" for that of the request. caller is "" for a request without
// credentials; those have a turn apart from the tenant's.
//
// The wait does not count towards the route's Timeout. The caller may lose its rights meanwhile, so recheck runs after a wait.
// From here on, Context is cancelled when the caller hangs up. The error is that of recheck, or a response with the status 503.
func AwaitPlace(c *fasthttp.RequestCtx, tenant, caller string, recheck func() error) error {
	if r := requestOf(c); r == nil || !r.match.route.needsPlace() {
		return nil
	}
	return awaitPlace(c, tenant, caller, recheck)
}

// AwaitDryRunPlace is AwaitPlace for a dry run, which is costly whatever its route says. It also gets at least dryRunTimeout, since
// it must itself run all the batches that a real write can leave to the leader.
func AwaitDryRunPlace(c *fasthttp.RequestCtx, tenant, caller string, recheck func() error) error {
	r := requestOf(c)
	if r == nil {
		return nil
	}
	if err := awaitPlace(c, tenant, caller, recheck); err != nil {
		return err
	}
	deadline, _ := r.deadline.Deadline()
	r.deadline.postpone(max(dryRunTimeout-time.Until(deadline), 0))
	return nil
}

func awaitPlace(c *fasthttp.RequestCtx, tenant, caller string, recheck func() error) error {
	if r := requestOf(c); turnOf(c) == nil {
		t := &turn{places: r.server.places, share: share{cmp.Or(tenant, TenantID(c)), caller}, isLengthy: r.match.route.Cost == Lengthy}
		if caller == "" {
			t.share = share{"strangers of " + t.share.tenant, ClientNetwork(c)}
		}
		t.stopWatch = watchHangUp(c.Conn(), r.deadline.cancellable(t))
		c.SetUserValue(turnKey{}, t)
	}

	if hasWaited, err := resumeTurn(c); err != nil || !hasWaited {
		return err
	}
	return recheck()
}

// resumeTurn waits for a place, if the request needs one and holds none.
func resumeTurn(c *fasthttp.RequestCtx) (hasWaited bool, err error) {
	t := turnOf(c)
	if t == nil || t.holdsPlace() || t.tryTake() {
		return false, nil
	}

	x, start := &requestOf(c).deadline, time.Now()
	ctx, cancel := context.WithTimeout(x.base, maxPlaceWait)
	defer cancel()
	if err := t.take(ctx); errors.Is(err, fairshare.ErrFull) || errors.Is(err, context.DeadlineExceeded) {
		return true, errBusy
	} else if err != nil {
		return true, err
	}
	if hasHungUp(c.Conn()) { // since the last look
		return true, context.Canceled
	}
	x.postpone(time.Since(start))
	return true, nil
}

func (t *turn) queue() *fairshare.Queue {
	if t.isLengthy {
		return t.places.lengthy
	}
	return t.places.costly
}

func (t *turn) tryTake() bool {
	leave := t.queue().TryAcquireSlot(t.share.tenant, 1)
	return leave != nil && t.keepIfRoom(leave)
}

func (t *turn) take(ctx context.Context) error {
	for {
		if err := t.places.unsent.awaitRoom(ctx, t.share); err != nil {
			return err
		}
		leave, err := t.queue().AcquireSlotFor(ctx, t.share.tenant, t.share.caller, 1)
		if err != nil || t.keepIfRoom(leave) {
			return err
		}
	}
}

// keepIfRoom keeps a place, unless too many earlier answers are still unread.
func (t *turn) keepIfRoom(leave func()) bool {
	if !t.places.unsent.hasRoom(t.share) {
		leave()
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leave = leave
	return true
}

func (t *turn) holdsPlace() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leave != nil
}

// StepAside gives up the place of a Costly request that is about to wait. See fairshare.StepAside.
func (t *turn) StepAside() {
	if !t.isLengthy {
		t.leavePlace()
	}
}

func (t *turn) leavePlace() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leave != nil {
		t.leave()
		t.leave = nil
	}
}

// endWork runs when the handler has returned. The answer counts as unsent until Close.
func (t *turn) endWork(c *fasthttp.RequestCtx) {
	t.stopWatch()
	if !c.Response.IsBodyStream() {
		body := c.Response.Body()
		c.Response.ReleaseBody(0) // or each connection would keep a buffer for its largest answer
		c.Response.SetBodyRaw(body)
		t.unsent = len(body)
		t.places.unsent.add(t.share, t.unsent)
	}
	t.StepAside()
}

// Close frees all that the request holds.
func (t *turn) Close() error {
	t.leavePlace()
	t.places.unsent.add(t.share, -t.unsent)
	t.unsent = 0
	return nil
}
