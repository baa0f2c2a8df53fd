package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	audience = "https://orders.example"
	redirect = "https://app.example/cb"
	password = "a long phrase for a long run"

	machines = 4
	people   = 4

	// lifetime is short, so that tokens, revocations and retired keys also expire during the run.
	lifetime = 5 * time.Minute
	// revisitAfter is the age at which a token is tried again, several restarts and rotations later.
	revisitAfter = 2 * time.Minute
)

// errWrong marks an answer that must not be, however busy or broken the cluster is.
var errWrong = errors.New("wrong answer")

// workload plays machines and people. It is safe for concurrent use.
type workload struct {
	*cluster
	counts      counts
	jwt         atomic.Pointer[proc.Client] // its secret rotates
	opaque, app proc.Client
	revisits    chan token // oldest first
}

// token is an access token, and what everybody must say about it.
type token struct {
	text      string
	client    proc.Client // may introspect it
	issuedAt  time.Time
	isRevoked bool
}

func newWorkload(ctx context.Context, c *cluster) (*workload, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	w := &workload{cluster: c, counts: counts{of: map[string]int{}}, revisits: make(chan token, 10_000)}
	node := c.apis[0]
	if err := node.WriteAdmin(ctx, admin.CreateAPI(admin.APIMembers{Name: "orders", Audience: audience}), nil); err != nil {
		return nil, fmt.Errorf("create the API: %w", err)
	}
	jwt, errJWT := w.addClient(ctx, map[string]any{})
	opaque, errOpaque := w.addClient(ctx, map[string]any{"access_token_format": "opaque"})
	app, errApp := w.addClient(ctx, map[string]any{
		"grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{redirect}, "scope": "openid read", "skip_consent": true, "id_token_lifetime": lifetime.Seconds(),
	})
	w.jwt.Store(&jwt)
	w.opaque = opaque
	w.app = app
	return w, errors.Join(errJWT, errOpaque, errApp)
}

// addClient creates a client with these further fields, and subscribes it to the API.
func (w *workload) addClient(ctx context.Context, fields map[string]any) (proc.Client, error) {
	fields["access_token_lifetime"], fields["default_audience"] = lifetime.Seconds(), audience
	client, err := w.apis[0].CreateClient(ctx, fields)
	if err != nil {
		return client, fmt.Errorf("create a client: %w", err)
	}
	subscription := admin.SubscriptionMembers{API: "orders", ClientID: client.ID}
	return client, w.apis[0].WriteAdmin(ctx, admin.CreateSubscription(nil, subscription), nil)
}

// parts returns one function for each machine and person, and one that tries older tokens.
func (w *workload) parts(rate int) []func(context.Context) error {
	parts := []func(context.Context) error{w.revisit}
	for range machines {
		parts = append(parts, func(ctx context.Context) error {
			return repeat(ctx, machines*time.Second/time.Duration(rate), func(int) error { return w.playMachine(ctx) })
		})
	}
	for i := range people {
		parts = append(parts, func(ctx context.Context) error { return w.playPerson(ctx, "person"+strconv.Itoa(i)) })
	}
	return parts
}

// playMachine gets a JWT or an opaque token and uses it. One token in five is then revoked.
func (w *workload) playMachine(ctx context.Context) error {
	t := token{client: w.opaque, issuedAt: time.Now()}
	if rand.IntN(4) > 0 {
		t.client = *w.jwt.Load()
	}
	err := w.insist(ctx, "get a token", func(ctx context.Context) (err error) {
		t.text, err = w.anyNode().IssueToken(ctx, t.client, "read")
		return err
	})
	if err != nil {
		return err
	}
	w.counts.add("tokens of machines")
	if err := w.check(ctx, t); err != nil {
		return err
	}
	if rand.IntN(5) == 0 {
		if err := w.revoke(ctx, map[string]any{"token": t.text}, &t); err != nil {
			return err
		}
	}
	w.keepForLater(t)
	return nil
}

// playPerson creates a user who signs in, works and is revoked, again and again.
func (w *workload) playPerson(ctx context.Context, name string) error {
	var user admin.User
	if err := w.apis[0].WriteAdmin(ctx, admin.CreateUser(admin.UserProfile{Username: name, Password: password}), &user); err != nil {
		return fmt.Errorf("create a user: %w", err)
	}
	return repeat(ctx, people*time.Second, func(int) error {
		restarts := w.restarts.Load()
		tokens, err := w.signIn(ctx, name)
		for end := time.Now().Add(patience); errors.Is(err, loadgen.ErrUnavailable) && time.Now().Before(end); {
			w.counts.add("requests that were repeated") // a busy machine can cause an election too
			time.Sleep(50 * time.Millisecond)
			tokens, err = w.signIn(ctx, name)
		}
		if err != nil && w.hasRestartedSince(restarts) && proc.StatusOf(err) != http.StatusInternalServerError {
			w.counts.add("logins that a restart broke off")
			return nil
		}
		if err != nil {
			return err
		}
		w.counts.add("logins")
		return w.work(ctx, user.ID, tokens)
	})
}

// signIn enters the password at one node, and redeems the code at another.
func (w *workload) signIn(ctx context.Context, name string) (proc.Tokens, error) {
	form, err := loadgen.Login{
		Server: w.anyNode().Base, Client: loadgen.Credentials{ID: w.app.ID}, Redirect: redirect, Scope: "openid read",
		Username: name, Password: password, Timeout: patience,
	}.NewCodeForm(ctx)
	if err != nil {
		return proc.Tokens{}, err
	}
	return w.anyNode().RequestTokens(ctx, w.app, form)
}

// work refreshes a user's tokens three times, and then revokes all that she has.
func (w *workload) work(ctx context.Context, user string, tokens proc.Tokens) error {
	refresh := func(ctx context.Context) error {
		next, err := w.anyNode().RequestTokens(ctx, w.app, url.Values{"grant_type": {"refresh_token"}, "refresh_token": {tokens.Refresh}})
		if err != nil {
			return err
		}
		tokens = next
		return nil
	}

	t := token{client: w.app, issuedAt: time.Now()}
	for range 3 {
		if err := w.insist(ctx, "refresh", refresh); err != nil {
			return err
		}
		w.counts.add("refreshes")
		t.text = tokens.Access
		if err := w.check(ctx, t); err != nil {
			return err
		}
	}

	if err := w.revoke(ctx, map[string]any{"subject": user}, &t); err != nil {
		return err
	}
	w.keepForLater(t)
	return w.insist(ctx, "refresh after the revocation", func(ctx context.Context) error {
		switch err := refresh(ctx); {
		case err == nil:
			return fmt.Errorf("%w: new tokens", errWrong)
		case !strings.Contains(err.Error(), "invalid_grant"):
			return err
		}
		return nil
	})
}

// revoke revokes a target that ends t, waits for a complete receipt, and checks that everybody refuses t.
func (w *workload) revoke(ctx context.Context, target map[string]any, t *token) error {
	params := &admin.CreateRevocationParams{Wait: "gateways"}
	err := w.insist(ctx, "revoke", func(ctx context.Context) error {
		var receipt proc.Receipt
		err := w.anyNode().CallAdmin(ctx, admin.CreateRevocation(params, admin.RevocationRequest{}).WithBody(target), &receipt)
		if err != nil {
			return err
		}
		if !receipt.Complete {
			return fmt.Errorf("the receipt is %+v", receipt)
		}
		return nil
	})
	if err != nil {
		return err
	}

	w.counts.add("complete receipts")
	t.isRevoked = true
	return w.check(ctx, *t)
}

// check asks a node and each gateway about t.
func (w *workload) check(ctx context.Context, t token) error {
	judge := func(isAccepted bool, answer string) error {
		if isAccepted == t.isRevoked {
			return fmt.Errorf("%w: %s for a token of %s, aged %s, revoked: %t", errWrong, answer, t.client, time.Since(t.issuedAt), t.isRevoked)
		}
		w.counts.add("verdicts of nodes and gateways")
		return nil
	}

	for _, g := range w.gateways {
		err := w.insist(ctx, "ask "+g.name, func(ctx context.Context) error {
			verdict, err := g.api.Validate(ctx, t.text)
			if err != nil {
				return err
			}
			if verdict.Status != http.StatusNoContent && verdict.Status != http.StatusUnauthorized {
				return &proc.StatusError{Status: verdict.Status, Body: verdict.Reason}
			}
			return judge(verdict.Status == http.StatusNoContent, fmt.Sprint(verdict.Status, " ", verdict.Reason))
		})
		if err != nil {
			return err
		}
	}

	return w.insist(ctx, "introspect", func(ctx context.Context) error {
		client := t.client
		if latest := w.jwt.Load(); latest.ID == client.ID {
			client = *latest
		}
		isActive, err := w.anyNode().IsActive(ctx, client, t.text)
		if err != nil {
			return err
		}
		return judge(isActive, fmt.Sprint("active: ", isActive))
	})
}

func (w *workload) keepForLater(t token) {
	select {
	case w.revisits <- t:
	default: // enough are waiting
	}
}

// revisit checks each token again when it has reached the age revisitAfter.
func (w *workload) revisit(ctx context.Context) error {
	for {
		var t token
		select {
		case <-ctx.Done():
			return ctx.Err()
		case t = <-w.revisits:
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(revisitAfter - time.Since(t.issuedAt)):
		}
		if time.Since(t.issuedAt) > lifetime-2*patience { // it might expire before the last answer
			continue
		}
		if err := w.check(ctx, t); err != nil {
			return err
		}
	}
}

// rotateSecret gives the client of the JWTs a new secret. The one before stays valid until the next rotation.
func (w *workload) rotateSecret(ctx context.Context) error {
	var next proc.Client
	if err := w.anyNode().WriteAdmin(ctx, admin.RotateClientSecret(w.jwt.Load().ID, admin.RotateSecretRequest{}), &next); err != nil {
		return err
	}
	w.jwt.Store(&next)
	return nil
}

// insist repeats a request while it gets no answer or 503, as a client would. Any other failure is a wrong answer.
func (w *workload) insist(ctx context.Context, what string, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := request(ctx)
		if err == nil {
			return nil
		}

		status := proc.StatusOf(err)
		final := errors.Is(err, errWrong) || status != 0 && status != http.StatusServiceUnavailable
		if final || ctx.Err() != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		w.counts.add("requests that were repeated")
		time.Sleep(50 * time.Millisecond)
	}
}
