package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Limits for device and CIBA requests.
const (
	maxWaiting     = 3600     // maximum lifetime in seconds
	maxInterval    = 60       // maximum polling interval in seconds
	slowDownStep   = 5        // seconds added to the interval on slow_down (RFC 8628 §3.5)
	pollSlack      = 1        // seconds that a poll may be early, for network jitter
	maxWaitingText = 16 << 10 // total bytes of request parameters
	maxUserCode    = 32
	maxOpen        = 16 // CIBA requests of one client that wait for one user
	maxOpenOfAll   = 64 // and those of all clients
)

// checkNewRequest validates a new device or CIBA request. Its tenant and client must be enabled, and the
// client record's version must equal generation. hash is the hash of the device code or auth_req_id. texts
// are the request's strings, whose total size is limited.
func (s step) checkNewRequest(
	tenant, client string, generation uint64, hash []byte, expiresAt, interval int64, texts ...string,
) command.Reject {
	validTimes := positiveUpTo(interval, maxInterval) && positiveUpTo(expiresAt, s.now/1000+maxWaiting)
	if !validIDs(tenant, client) || len(hash) != 32 || !validTimes {
		return command.Invalid
	}

	size := 0
	for _, text := range texts {
		size += len(text)
	}
	if size > maxWaitingText {
		return command.Invalid
	}

	t := s.Tenant(tenant)
	c := s.Client(tenant, client)
	known := c != nil || generation == 0 && t.AllowsDocument(client) // such a client has no row until a user consents
	switch {
	case t == nil || !known:
		return command.NotFound
	case t.GetDisabled() || c.GetDisabled():
		return command.Disabled
	case c.GetGeneration() != generation:
		return command.Stale
	case s.hasExpired(expiresAt):
		return command.AlreadyExpired
	}
	return command.Accepted
}

// startDevice stores a device authorization request. It returns Conflict if the user code is in use, and the
// caller then generates another code.
func (s step) startDevice(c *command.StartDevice) command.Result {
	d := c.GetRequest()
	if d.GetUserCode() == "" || len(d.GetUserCode()) > maxUserCode || d.GetAuthorization() != nil {
		return reject(command.Invalid)
	}
	verdict := s.checkNewRequest(d.GetTenant(), d.GetClientId(), d.GetClientGeneration(), c.GetHash(), d.GetExpiresAt(), d.GetInterval(),
		append([]string{d.GetScope(), d.GetJkt(), d.GetAddress(), string(d.GetDetails())}, d.GetResources()...)...)
	if verdict != command.Accepted {
		return reject(verdict)
	}

	old := s.DeviceRequest(d.GetTenant(), c.GetHash())
	if old != nil {
		if old.GetUserCode() == d.GetUserCode() {
			return command.Result{Generation: old.GetGeneration()} // a retry of the same proposal
		}
		return reject(command.Exists)
	}
	if s.DeviceByUserCode(d.GetTenant(), d.GetUserCode()) != "" {
		return command.Result{Reject: command.Conflict}
	}

	d.Status = state.StatusPending
	d.CreatedAt = s.now
	d.DecidedAt = 0
	d.PolledAt = 0
	d.PolledBy = ""
	d.Epoch = s.Epoch()
	d.Generation = s.index
	d.Head = s.Head()
	s.PutDevice(nil, d, c.GetHash())
	return command.Result{Generation: s.index}
}

// pendingRequest is a device or CIBA request that waits for the user's decision.
type pendingRequest interface {
	comparable
	GetTenant() string
	GetClientId() string
	GetStatus() string
	GetExpiresAt() int64
	GetInterval() int64
	GetPolledAt() int64
	GetGeneration() uint64
	GetAuthorization() *state.Authorization
}

// storeDecision stores a user's approval or denial of a pending device or CIBA request. Repeating it changes
// nothing, and contradicting it is rejected with AlreadyUsed. The mayDecide callback checks that this user is
// allowed to respond to the request.
func storeDecision[T pendingRequest](s step, c interface {
	GetTenant() string
	GetHash() []byte
	GetAuthorization() *state.Authorization
}, get func(tenant string, hash []byte) T, mayDecide func(old T) bool, store func(old T, status string)) command.Result {
	if c.GetTenant() == "" || !fitsKey(c.GetTenant()) || len(c.GetHash()) != 32 {
		return reject(command.Invalid)
	}
	var none T
	old := get(c.GetTenant(), c.GetHash())
	if old == none {
		return command.Result{Reject: command.NotFound}
	}
	if !mayDecide(old) {
		return reject(command.Conflict)
	}
	status, verdict := s.checkDecision(c.GetAuthorization(), old.GetTenant(), old.GetClientId(),
		old.GetExpiresAt(), old.GetStatus(), old.GetAuthorization())
	if verdict != command.Accepted || status == "" {
		return command.Result{Reject: verdict}
	}
	if approval := c.GetAuthorization(); approval != nil {
		approval.Head = s.Head()
	}
	store(old, status)
	return command.Result{Generation: s.index}
}

// decideDevice approves or denies a device request. Any user who knows the user code may decide.
func (s step) decideDevice(c *command.DecideDevice) command.Result {
	anyUser := func(*state.DeviceRequest) bool { return true }
	return storeDecision(s, c, s.DeviceRequest, anyUser, func(old *state.DeviceRequest, status string) {
		next := cloneOf(old)
		next.Status = status
		next.Authorization = c.GetAuthorization()
		next.DecidedAt = s.now
		next.Generation = s.index
		s.PutDevice(old, next, c.GetHash())
	})
}

// decideBackchannel approves or denies a CIBA request. Only the user named in the request may decide.
func (s step) decideBackchannel(c *command.DecideBackchannel) command.Result {
	canDecide := func(old *state.BackchannelRequest) bool {
		return old.GetUser() == c.GetUser() && (c.GetAuthorization() == nil || c.GetAuthorization().GetUser() == c.GetUser())
	}
	return storeDecision(s, c, s.BackchannelRequest, canDecide, func(old *state.BackchannelRequest, status string) {
		next := cloneOf(old)
		next.Status = status
		next.Authorization = c.GetAuthorization()
		next.DecidedAt = s.now
		next.Generation = s.index
		s.PutBackchannel(old, next, c.GetHash())
	})
}

// checkDecision validates a user's approval or denial of a device or CIBA request. a is the approval, or nil
// for a denial. `status` and `before` are the status and approval already stored for the request. It returns
// the request's new status, or "" if the decision is invalid, comes too late or is already stored.
func (s step) checkDecision(
	a *state.Authorization, tenant, client string, expiresAt int64, status string, before *state.Authorization,
) (string, command.Reject) {
	next := state.StatusDenied
	if a != nil {
		next = state.StatusApproved
		matchesRequest := a.GetTenant() == tenant && a.GetClientId() == client
		if !validAuthorization(a) || !matchesRequest || a.GetUser() == "" || a.GetSession() == "" {
			return "", command.Invalid
		}
	}

	switch {
	case s.hasExpired(expiresAt):
		return "", command.AlreadyExpired
	case status == next && before.GetUser() == a.GetUser():
		return "", command.Accepted
	case status != state.StatusPending:
		return "", command.AlreadyUsed
	}
	if a != nil && !s.signedIn(a) {
		return "", command.Stale
	}
	return next, command.Accepted
}

// signedIn reports whether the authorization's user is enabled and still has its login session. The session
// must be newer than the last event that ended all the user's sessions, such as a password change.
func (s step) signedIn(a *state.Authorization) bool {
	if !s.isLiveSession(a, s.sessionOf(a)) {
		return false
	}
	user := s.User(a.GetTenant(), a.GetUser())
	if user == nil || user.GetDisabled() {
		return false
	}
	session := s.Session(a.GetTenant(), a.GetSession())
	return !s.HasSessionEnded(session, user)
}

// recordPoll records when, and at which node, a client polled for a device or CIBA request. get loads the
// request, and store saves it with its polling interval. If the client polls too fast, recordPoll increases
// the interval and rejects the command with NotReady. The token endpoint reports that as slow_down.
func recordPoll[T pendingRequest](s step, c interface {
	GetTenant() string
	GetHash() []byte
	GetNode() string
	GetQuick() bool
}, get func(tenant string, hash []byte) T, store func(old T, interval int64)) command.Result {
	if c.GetTenant() == "" || !fitsKey(c.GetTenant(), c.GetNode()) || len(c.GetHash()) != 32 {
		return reject(command.Invalid)
	}
	var none T
	old := get(c.GetTenant(), c.GetHash())
	if old == none {
		return command.Result{Reject: command.NotFound}
	}
	interval, verdict := s.checkPollRate(c.GetQuick(), old.GetStatus(), old.GetExpiresAt(), old.GetInterval(), old.GetPolledAt())
	if interval != 0 {
		store(old, interval)
	}
	return command.Result{Reject: verdict, Generation: old.GetGeneration()}
}

func (s step) pollDevice(c *command.PollDevice) command.Result {
	return recordPoll(s, c, s.DeviceRequest, func(old *state.DeviceRequest, interval int64) {
		next := cloneOf(old)
		next.Interval = interval
		next.PolledAt = s.now
		next.PolledBy = c.GetNode()
		s.PutDevice(old, next, c.GetHash())
	})
}

func (s step) pollBackchannel(c *command.PollBackchannel) command.Result {
	return recordPoll(s, c, s.BackchannelRequest, func(old *state.BackchannelRequest, interval int64) {
		next := cloneOf(old)
		next.Interval = interval
		next.PolledAt = s.now
		next.PolledBy = c.GetNode()
		s.PutBackchannel(old, next, c.GetHash())
	})
}

// checkPollRate returns the polling interval in seconds for a device or CIBA request, or 0 if the poll does
// not count. A poll that comes too early gets a longer interval and command.NotReady. quick means that the
// receiving node has already found the poll too early.
func (s step) checkPollRate(quick bool, status string, expiresAt, interval, polledAt int64) (int64, command.Reject) {
	switch {
	case s.hasExpired(expiresAt):
		return 0, command.AlreadyExpired
	case status != state.StatusPending:
		return 0, command.Accepted
	case !quick && s.now-polledAt < state.PollRepeatWindow: // the repeat has reached another node
		return 0, command.Accepted
	case quick || polledAt != 0 && s.now-polledAt < (interval-pollSlack)*1000:
		return min(interval+slowDownStep, maxInterval), command.NotReady
	}
	return interval, command.Accepted
}

// startBackchannel stores a CIBA request. It returns NotReady if the user has too many pending requests,
// which prevents prompt flooding.
func (s step) startBackchannel(c *command.StartBackchannel) command.Result {
	r := c.GetRequest()
	if !validIDs(r.GetUser(), r.GetId()) || r.GetAuthorization() != nil {
		return reject(command.Invalid)
	}
	verdict := s.checkNewRequest(r.GetTenant(), r.GetClientId(), r.GetClientGeneration(), c.GetHash(), r.GetExpiresAt(), r.GetInterval(),
		append([]string{r.GetScope(), r.GetBindingMessage(), r.GetAcrValues(), string(r.GetDetails())}, r.GetResources()...)...)
	if verdict != command.Accepted {
		return reject(verdict)
	}

	user := s.User(r.GetTenant(), r.GetUser())
	if user == nil || user.GetDisabled() {
		return command.Result{Reject: command.NotFound}
	}
	old := s.BackchannelRequest(r.GetTenant(), c.GetHash())
	if old != nil {
		if old.GetId() == r.GetId() {
			return command.Result{Generation: old.GetGeneration()} // a retry of the same proposal
		}
		return reject(command.Exists)
	}

	open, ofClient := s.openBackchannels(r.GetTenant(), r.GetUser(), r.GetClientId())
	if open == maxOpenOfAll || ofClient == maxOpen {
		return reject(command.NotReady)
	}

	r.Status = state.StatusPending
	r.CreatedAt = s.now
	r.DecidedAt = 0
	r.PolledAt = 0
	r.PolledBy = ""
	r.Epoch = s.Epoch()
	r.Generation = s.index
	r.Head = s.Head()
	s.PutBackchannel(nil, r, c.GetHash())
	return command.Result{Generation: s.index}
}

// openBackchannels counts a user's pending CIBA requests, and those of one client among them. It removes expired requests from the
// user's index.
func (s step) openBackchannels(tenant, user, client string) (open, ofClient int) {
	for _, id := range s.BackchannelsOf(tenant, user, maxOpenOfAll) {
		hash := s.BackchannelHash(tenant, user, id)
		r := s.BackchannelRequest(tenant, []byte(hash))
		if r == nil || s.hasExpired(r.GetExpiresAt()) {
			s.UnlistBackchannel(tenant, user, id)
			continue
		}
		open++
		if r.GetClientId() == client {
			ofClient++
		}
	}
	return open, ofClient
}
