package sim

import (
	"net/http"
	"time"
)

const userPassword = "a-long-phrase-of-mine"

// login is a refresh token family with one holder. Its client has no grace period, so every retry is a late one.
type login struct {
	previous, current string // current is empty if the holder cannot know the family's state
}

// prepareLogins creates the user and the client of all logins.
func (h *history) prepareLogins() {
	for _, q := range []request{
		h.adminRequest("allow logins", "PATCH", "/tenants/default", `{"grant_types":["client_credentials","password","refresh_token"]}`),
		h.adminRequest("create the user", "POST", "/users", `{"username":"alice","password":"`+userPassword+`"}`),
		h.adminRequest("create the user's client", "POST", "/clients",
			`{"client_id":"app","grant_types":["password","refresh_token"],"skip_consent":true,"refresh_grace":0}`),
	} {
		r := h.send(h.leader(), q)
		if !r.ok() {
			h.fail("answer", "%q got %d: %s", q.about, r.status, r.body)
		}
		h.model.app = &client{id: "app", secret: h.decode(r).Secret} // from the last request
	}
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
		l.previous, l.current = l.current, h.decode(r).Refresh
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
