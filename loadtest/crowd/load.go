package crowd

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/tools/proc"
)

const (
	requestTimeout = 10 * time.Second
	retryPause     = 20 * time.Millisecond
)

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
	client := &fasthttp.Client{MaxConnsPerHost: l.Connections, MaxIdemponentCallAttempts: 1}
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
	client *fasthttp.Client
	urls   []string
	at     int
}

// visit logs a user in or refreshes her token, and tries again until a node has decided. If ctx ends first, she keeps her old token.
func (v *visitor) visit(ctx context.Context, user int, isLogin bool) error {
	for ctx.Err() == nil {
		form, err := refreshForm(v.refresh[user]), error(nil)
		if isLogin {
			form, err = v.authorize(user)
		}
		if err == nil {
			err = v.requestTokens(user, form)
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
func (v *visitor) authorize(user int) (form url.Values, err error) {
	cookie, err := v.cookieOf(user)
	if err != nil {
		return nil, err
	}
	prepare := func(req *fasthttp.Request) { req.Header.Set("Cookie", cookie) }
	err = v.send(v.login.AuthorizeTarget(), prepare, func(resp *fasthttp.Response) error {
		query, isBack := strings.CutPrefix(string(resp.Header.Peek("Location")), redirectURI+"?")
		if strings.Contains(query, "temporarily_unavailable") {
			return errUnavailable
		}
		if form = v.login.CodeForm(query); !isBack || form.Get("code") == "" {
			return fmt.Errorf("user %d is %w: her browser got status %d, and was sent to %q", user, ErrSignedOut, resp.StatusCode(), query)
		}
		return nil
	})
	return form, err
}

// requestTokens posts a token request, and keeps the refresh token of the answer for the user.
func (v *visitor) requestTokens(user int, form url.Values) error {
	prepare := func(req *fasthttp.Request) {
		req.Header.SetMethod(fasthttp.MethodPost)
		req.Header.SetContentType("application/x-www-form-urlencoded")
		req.Header.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(v.Client.ID+":"+v.Client.Secret)))
		req.SetBodyString(form.Encode())
	}
	return v.send("/oauth2/token", prepare, func(resp *fasthttp.Response) error {
		var got proc.Tokens
		if json.Unmarshal(resp.Body(), &got) != nil || got.Refresh == "" {
			return fmt.Errorf("user %d is %w: %s got status %d: %s", user, ErrSignedOut, form.Get("grant_type"), resp.StatusCode(), resp.Body())
		}
		v.refresh[user], v.hasCome[user] = got.Refresh, true
		return nil
	})
}

func (v *visitor) send(target string, prepare func(*fasthttp.Request), read func(*fasthttp.Response) error) error {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)

	req.SetRequestURI(v.urls[v.at] + target)
	prepare(req)
	if err := v.client.DoTimeout(req, resp, requestTimeout); err != nil || resp.StatusCode() == fasthttp.StatusServiceUnavailable {
		return errUnavailable
	}
	return read(resp)
}
