package crowd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

const retryPause = 20 * time.Millisecond

// ErrSignedOut means that a node has refused a user's session or refresh token.
var ErrSignedOut = errors.New("signed out")

// errUnavailable means that a request may succeed later, or at another node.
var errUnavailable = errors.New("unavailable")

// Load describes requests of random users. Only one load can run at a time.
type Load struct {
	Nodes       []*proc.Node
	Connections int
	// Logins is the share of logins, from 0 to 1. The rest are refreshes. A login asks for a code with the user's session, and redeems it.
	Logins float64
	// Count ends the load after so many logins and refreshes. If it is 0, only the context ends it.
	Count int64
	// Rate limits the logins and refreshes a second. If it is 0, each connection sends as fast as it can.
	Rate float64
	// Users, if set, each come once, instead of random ones.
	Users []int
}

// Run sends the load, and returns how many logins and refreshes have succeeded. As an application would, it repeats a request
// at the next node if the answer is lost or asks for that. Any other refusal ends the load with an error.
func (c *Crowd) Run(ctx context.Context, l Load) (int64, error) {
	if l.Users != nil {
		l.Count = int64(len(l.Users))
	}
	var urls []string
	for _, n := range l.Nodes {
		urls = append(urls, n.Base)
	}
	client := proc.NewHTTP()
	client.Transport.(*http.Transport).MaxIdleConnsPerHost = l.Connections
	defer client.CloseIdleConnections()

	var begun, done atomic.Int64
	var workers sync.WaitGroup
	errs := make([]error, l.Connections)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	start := time.Now()

	for i := range l.Connections {
		workers.Go(func() {
			v := &visitor{Crowd: c, client: client, urls: urls, at: i % len(urls)}
			for n := begun.Add(1); l.Count == 0 || n <= l.Count; n = begun.Add(1) {
				if l.Rate > 0 {
					sleep(ctx, time.Until(start.Add(time.Duration(float64(n)/l.Rate*float64(time.Second)))))
				}
				if ctx.Err() != nil {
					return
				}
				// No two connections share a user, since each refresh replaces her token.
				user := i + l.Connections*rand.IntN(c.size.Users/l.Connections)
				if l.Users != nil {
					user = l.Users[n-1]
				}
				if errs[i] = v.visit(ctx, user, rand.Float64() < l.Logins); errs[i] != nil {
					stop()
					return
				}
				done.Add(1)
			}
		})
	}
	workers.Wait()
	return done.Load(), errors.Join(errs...)
}

// TakeVisitors returns the users who have got a refresh token since the last call, or nil.
func (c *Crowd) TakeVisitors() (users []int) {
	for user, hasCome := range c.hasCome {
		if hasCome {
			users = append(users, user)
		}
	}
	clear(c.hasCome)
	return users
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// visitor sends the requests of one connection.
type visitor struct {
	*Crowd
	client *http.Client
	urls   []string
	at     int
}

// visit logs a user in or refreshes her token, and tries again until a node has decided. If ctx ends first, she keeps her old token.
func (v *visitor) visit(ctx context.Context, user int, isLogin bool) error {
	lasting := context.WithoutCancel(ctx) // an answer that nobody reads would cost her the token
	for ctx.Err() == nil {
		form, err := refreshForm(v.refresh[user]), error(nil)
		if isLogin {
			form, err = v.authorize(lasting, user)
		}
		if err == nil {
			err = v.requestTokens(lasting, user, form)
		}
		if !errors.Is(err, errUnavailable) {
			return err
		}
		v.at = (v.at + 1) % len(v.urls)
		sleep(ctx, retryPause)
	}
	return nil
}

// authorize asks for a code with the user's session, and returns the token request that redeems it.
func (v *visitor) authorize(ctx context.Context, user int) (url.Values, error) {
	cookie, err := v.cookieOf(user)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, v.urls[v.at]+v.login.AuthorizeTarget(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Cookie", cookie)
	resp, err := v.client.Do(req)
	if err != nil {
		return nil, errUnavailable
	}
	_, _ = io.Copy(io.Discard, resp.Body) // so that the connection stays open
	_ = resp.Body.Close()

	query, isBack := strings.CutPrefix(resp.Header.Get("Location"), redirectURI+"?")
	form := v.login.CodeForm(query)
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable, strings.Contains(query, "temporarily_unavailable"):
		return nil, errUnavailable
	case !isBack || form.Get("code") == "":
		return nil, fmt.Errorf("user %d is %w: her browser got status %d, and was sent to %q", user, ErrSignedOut, resp.StatusCode, query)
	}
	return form, nil
}

// requestTokens posts a token request, and keeps the refresh token of the answer for the user.
func (v *visitor) requestTokens(ctx context.Context, user int, form url.Values) error {
	got, err := proc.API{Base: v.urls[v.at], HTTP: v.client}.RequestTokens(ctx, v.Client, form)
	switch status := proc.StatusOf(err); {
	case err == nil:
		v.refresh[user], v.hasCome[user] = got.Refresh, true
		return nil
	case status == 0, status == http.StatusServiceUnavailable:
		return errUnavailable
	}
	return fmt.Errorf("user %d is %w: %s: %w", user, ErrSignedOut, form.Get("grant_type"), err)
}
