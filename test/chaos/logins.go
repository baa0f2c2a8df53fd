//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	phones = 4
	// phoneGrace is short, so that a stall outlasts it.
	phoneGrace = time.Second
	// phonePatience is how long a phone waits for an answer before it hangs up and asks another node.
	phonePatience = 400 * time.Millisecond
	// invariantSignedIn says that only a real reuse signs a user out.
	invariantSignedIn = "signed-in"
)

// prepareLogins creates the user and the client of all phones.
func prepareLogins(ctx context.Context, r *round) (loadgen.Login, error) {
	const redirect, password = "https://phone.test/cb", "a long phrase of the phones"
	api := r.nodes[0].api
	errUser := api.WriteAdmin(ctx, admin.CreateUser(admin.UserProfile{Username: "ada", Password: password}), nil)
	c, err := api.CreateClient(ctx, map[string]any{
		"client_id": "phone", "grant_types": []string{"authorization_code", "refresh_token"}, "redirect_uris": []string{redirect},
		"scope": "openid", "skip_consent": true, "id_token_signed_response_alg": "ES256", "refresh_grace": phoneGrace.Seconds(),
	})
	r.addSecret("the password", password)
	return loadgen.Login{
		Client: loadgen.Credentials{ID: c.ID, Secret: c.Secret}, Redirect: redirect, Scope: "openid", Username: "ada", Password: password,
		Timeout: requestTimeout,
	}, errors.Join(errUser, err)
}

// phone is an impatient application. It redeems a code, refreshes a few times, and at last reuses a token as a thief would.
type phone struct {
	*workload
	random  *rand.Rand
	stop    <-chan struct{}
	cookies string

	// A node may have handed out a token just before the phone hung up, and may then rightly take the next try for a reuse. So a
	// phone goes on reading each answer that it has given up, and notes whether the grant may have lost one.
	unread       sync.WaitGroup
	hasLostToken atomic.Bool
}

// tokenAnswer is the answer to a token request. Its status is 0 if none came.
type tokenAnswer struct {
	status      int
	Refresh     string `json:"refresh_token"`
	Error       string `json:"error"`
	Description string `json:"error_description"`
}

func (p *phone) isRunning(ctx context.Context) bool {
	select {
	case <-p.stop:
		return false
	default:
		return sleep(ctx, 50*time.Millisecond)
	}
}

func (p *phone) run(ctx context.Context) {
	for p.isRunning(ctx) {
		query := p.getCode(ctx, pick(p.random, p.presentNodes()...))
		if query == "" {
			continue
		}

		p.hasLostToken.Store(false)
		refusal := p.useGrant(ctx, query)
		p.unread.Wait()
		if refusal != "" && !p.hasLostToken.Load() {
			p.noteSignedOut(refusal)
		}
	}
}

// noteSignedOut records a violation, unless the round has a fault that ends sessions and grants.
func (p *phone) noteSignedOut(how string) {
	if !p.schedule.has(kindRestore, kindClockJump, "forget") {
		p.violate(invariantSignedIn, "a phone that has reused nothing is signed out: %s", how)
	}
}

// getCode returns the query with which a node sends the browser back, or "".
func (p *phone) getCode(ctx context.Context, m *member) (query string) {
	login := p.login
	login.Server = m.api.Base
	if p.cookies == "" {
		p.cookies, query, _ = login.SignIn(ctx) // the next turn tries again
		return query
	}

	ctx, cancel := context.WithTimeout(ctx, phonePatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, login.Server+login.AuthorizeTarget(), nil)
	if err != nil {
		return ""
	}
	request.Header.Set("Cookie", p.cookies)
	response, err := p.http.Do(request)
	if err != nil {
		return ""
	}
	_ = response.Body.Close() // only the header matters

	if response.StatusCode == http.StatusOK {
		p.noteSignedOut(m.name + " shows the login page")
		p.cookies = ""
	}
	if _, query, _ = strings.Cut(response.Header.Get("Location"), "?"); !strings.Contains(query, "code=") {
		return ""
	}
	return query
}

// useGrant lives through one grant. It returns how a node has refused the newest code or token, or "".
func (p *phone) useGrant(ctx context.Context, query string) (refusal string) {
	form := p.login.CodeForm(query)
	var tokens []string
	for len(tokens) < 12 {
		if !p.isRunning(ctx) {
			return ""
		}
		m := pick(p.random, p.presentNodes()...)
		switch answer := p.post(ctx, m, form); {
		case answer.status == http.StatusOK:
			tokens = append(tokens, answer.Refresh)
			form = url.Values{"grant_type": {"refresh_token"}, "refresh_token": {answer.Refresh}}
		case answer.Error == "invalid_grant":
			return m.name + " says " + answer.Description
		}
	}
	p.addSecret("a refresh token", tokens[len(tokens)-1])

	if sleep(ctx, 2*phoneGrace) && !p.schedule.has(kindClockJump, kindClockSkew, "forget") {
		form.Set("refresh_token", tokens[0])
		if m := pick(p.random, p.presentNodes()...); p.post(ctx, m, form).status == http.StatusOK {
			p.violate("I3", "%s accepts a refresh token long after its successor was used", m.name)
		}
	}
	return ""
}

// post sends a token request, and hangs up if the answer takes too long.
func (p *phone) post(ctx context.Context, m *member, form url.Values) tokenAnswer {
	op := p.history.begin(opGrant, "phones", m.name)
	stalls := m.stalls.Load()
	conn, err := (&net.Dialer{Timeout: phonePatience}).DialContext(ctx, "tcp", strings.TrimPrefix(m.api.Base, "http://"))
	if err != nil {
		return tokenAnswer{}
	}
	answered := sendForm(ctx, conn, proc.Client{ID: p.login.Client.ID, Secret: p.login.Client.Secret}, form)

	isCode := form.Has("code")
	note := func(answer tokenAnswer, isRead bool) {
		mayBeDone := answer.status == 0 || answer.Error == "outcome_unknown" && isCode
		if mayBeDone || answer.status == http.StatusOK && !isRead {
			p.hasLostToken.Store(true)
		}
		op.value, op.note = form.Get("grant_type"), answer.Description
		if !isRead {
			op.value += ", given up"
		}
		p.history.end(op, outcomeOfGrant(answer))
	}

	select {
	case answer := <-answered:
		note(answer, true)
		return answer
	case <-time.After(phonePatience):
	}
	_ = conn.(*net.TCPConn).CloseWrite() // to the node, this is the same as a close
	wasStalled := stalls%2 == 1 && m.stalls.Load() == stalls
	p.unread.Go(func() {
		answer := <-answered
		if wasStalled && answer.status == http.StatusOK {
			p.violate(invariantSignedIn, "%s hands out a token for a request that was given up before it could read it", m.name)
		}
		note(answer, false)
	})
	return tokenAnswer{}
}

func outcomeOfGrant(answer tokenAnswer) outcome {
	switch answer.status {
	case http.StatusOK:
		return gotAccepted
	case http.StatusBadRequest:
		return gotRefused
	case 0:
		return gotUnknown
	}
	return gotFailed
}

// sendForm returns once it has sent a token request over conn. It then reads the answer in the background, and closes conn.
func sendForm(ctx context.Context, conn net.Conn, client proc.Client, form url.Values) <-chan tokenAnswer {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, issuer+"/oauth2/token", strings.NewReader(form.Encode()))
	if err == nil {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.SetBasicAuth(client.ID, client.Secret)
		_ = conn.SetDeadline(time.Now().Add(2 * requestTimeout)) // if these fail, so does the read
		_ = request.Write(conn)
	}

	answered := make(chan tokenAnswer, 1)
	go func() {
		defer func() { _ = conn.Close() }()
		answered <- readAnswer(conn)
	}()
	return answered
}

func readAnswer(conn net.Conn) (answer tokenAnswer) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return answer
	}
	defer func() { _ = response.Body.Close() }() // only read
	if body, err := io.ReadAll(response.Body); err == nil && json.Unmarshal(body, &answer) == nil {
		answer.status = response.StatusCode
	}
	return answer
}
