package sim

import (
	"fmt"
	"net/http"
	"time"
)

const (
	userPassword = "a-long-phrase-of-mine"
	shortGrace   = time.Second
	// lateConfirmationEvery is in histories. The check is rare, because it waits for grace periods.
	lateConfirmationEvery = 40
)

// login is a refresh token family with one holder. Its client has no grace period, so every retry is a late one.
type login struct {
	previous, current string // current is empty if the holder cannot know the family's state
}

// prepareLogins creates the user and the clients of all logins.
func (h *history) prepareLogins() {
	for _, q := range []request{
		h.adminRequest("allow logins", "PATCH", "/tenants/default", `{"grant_types":["client_credentials","password","refresh_token"]}`),
		h.adminRequest("create the user", "POST", "/users", `{"username":"alice","password":"`+userPassword+`"}`),
	} {
		h.sendToLeader(q)
	}
	h.model.app = h.createApp("app", 0)
	h.model.lenientApp = h.createApp("lenient", shortGrace)
}

func (h *history) createApp(id string, grace time.Duration) *client {
	const form = `{"client_id":%q,"grant_types":["password","refresh_token"],"skip_consent":true,"refresh_grace":%d}`
	r := h.sendToLeader(h.adminRequest("create the user's client", "POST", "/clients", fmt.Sprintf(form, id, grace/time.Second)))
	return &client{id: id, secret: h.decode(r).Secret}
}

func (h *history) sendToLeader(q request) response {
	r := h.send(h.leader(), q)
	if !r.ok() {
		h.fail("answer", "%q got %d: %s", q.about, r.status, r.body)
	}
	return r
}

func (h *history) signIn() *login {
	r := h.send(h.leader(), clientRequest("sign in", h.model.app, "/oauth2/token", "grant_type=password&username=alice&password="+userPassword))
	if !r.ok() {
		return &login{}
	}
	return &login{current: h.decode(r).Refresh}
}

func (h *history) sendRefresh(token string) response {
	return h.send(h.anyNode(), clientRequest("refresh", h.model.app, "/oauth2/token", "grant_type=refresh_token&refresh_token="+token))
}

// refresh checks that no series of 503 responses ends a login (ADR 5). It reports whether the request must be
// repeated.
func (h *history) refresh(l *login) (again bool) {
	if l.current == "" {
		return false
	}
	switch r := h.sendRefresh(l.current); {
	case r.ok():
		l.previous = l.current
		l.current = h.decode(r).Refresh
	case r.status == http.StatusServiceUnavailable:
		h.countEffect("refresh told to try again")
		return true
	case r.status == http.StatusBadRequest && !h.model.isRestoring():
		h.fail("I1", "a refresh token was refused, although nobody has got its successor: %s", r.body)
	default: // a lost response may have held the successor
		l.current = ""
	}
	return false
}

// checkLogin checks on a healed cluster that the login still works, and that a thief ends it.
func (h *history) checkLogin(l *login) {
	h.await("a refresh", func() bool { return !h.refresh(l) })
	if l.current == "" {
		return
	}
	replay := h.sendRefresh(l.previous)
	if replay.ok() || replay.status == http.StatusBadRequest && h.sendRefresh(l.current).ok() {
		h.fail("I3", "the reuse of a refresh token got %d and did not end its family", replay.status)
	}
	h.countEffect("reused refresh token refused")
}

// keepRefreshing refreshes at random nodes until done is closed. It starts fast, to be in flight when faults strike.
func (h *history) keepRefreshing(l *login, done <-chan struct{}) {
	h.repeat(done, time.Millisecond, func() { h.refresh(l) })
}

// checkLateConfirmation refreshes with a grace period, so that the confirmation follows the response (ADR 5). The node
// then lives on, is stopped, or dies. Only a death may leave the replaced token usable. Even then it gets only the
// current token, and the next reuse ends the family.
func (h *history) checkLateConfirmation() {
	send := func(n *node, form string) (r response) {
		h.await("an answer", func() bool {
			r = h.send(n, clientRequest("refresh with a grace period", h.model.lenientApp, "/oauth2/token", form))
			return r.ok() || r.status == http.StatusBadRequest || r.status == http.StatusUnauthorized
		})
		return r
	}
	refresh := func(n *node, token string) response { return send(n, "grant_type=refresh_token&refresh_token="+token) }
	n, other := h.follower(), h.leader()
	outlastGrace := func() {
		ahead := time.Until(time.UnixMilli(other.running().LocalView().Clock())) // a wrong clock may have left the cluster's ahead
		time.Sleep(max(ahead, 0) + shortGrace + 10*ms)
	}

	r := send(other, "grant_type=password&username=alice&password="+userPassword)
	if !r.ok() {
		return // a restore has undone the client or the user
	}
	first := h.decode(r).Refresh
	if r = refresh(n, first); !r.ok() {
		h.fail("I1", "a new refresh token was refused: %s", r.body)
	}

	second, p := h.decode(r).Refresh, n.current()
	fate := pick(h.dice, []string{"lives", "is stopped", "dies"})
	switch fate {
	case "is stopped":
		p.stop()
		h.await(n.name+" to stop", p.dead.Load)
	case "dies":
		h.pause(0, 300*ms)
		p.crash("crash after a refresh", true)
	}
	n.start()

	outlastGrace()
	if r = refresh(other, first); r.ok() && fate == "dies" {
		h.countEffect("confirmation lost with its node")
		if h.decode(r).Refresh != second {
			h.fail("I3", "a refresh token family has branched")
		}
		outlastGrace()
		r = refresh(other, first)
	}
	if r.ok() || refresh(other, second).ok() {
		h.fail("I3", "after a node that %s had replaced a refresh token, its reuse did not end the family", fate)
	}
	h.settle(false)
}
