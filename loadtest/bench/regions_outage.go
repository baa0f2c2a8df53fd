package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/keyraft/keyraft/loadtest/clientkey"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	outagePause = 250 * time.Millisecond // between two requests of a caller
	// outageRestart is the time that a cut-off node gets to start. Its callers return then, whether it is ready or not.
	outageRestart = 15 * time.Second
)

// outageCaller asks the far node for one kind of token.
type outageCaller struct {
	name         string
	ask          func(context.Context) error
	sent, failed int
}

func (c *outageCaller) askFor(ctx context.Context, d time.Duration, build string) {
	for end := time.Now().Add(d); time.Now().Before(end) && sleepContext(ctx, outagePause) == nil; {
		c.sent++
		if err := c.ask(ctx); err != nil {
			if c.failed++; c.failed == 1 {
				fmt.Fprintf(os.Stderr, "first failure of %s with %s: %v\n", c.name, build, err)
			}
		}
	}
}

// measureOutage cuts the far region off, and counts the requests that fail there while its node runs. The node is
// killed after a third of the time, and shut down after two thirds.
func (r *twoRegions) measureOutage(ctx context.Context) (figures []regionFigure, err error) {
	if err := r.allowOutage(ctx); err != nil {
		return nil, err
	}
	callers, err := r.newOutageCallers(ctx)
	if err != nil {
		return nil, err
	}
	// A node stores its confirmations in the background, so it cannot outlive an outage in its first seconds.
	if err := errors.Join(awaitTokens(ctx, callers), sleepContext(ctx, 3*time.Second)); err != nil {
		return nil, fmt.Errorf("before the outage: %w", err)
	}

	repair := r.wan.cut()
	defer repair()
	unseen, err := r.leader.CreateClient(ctx, nil)
	if err != nil {
		return nil, err
	}

	askForAThird := func() {
		var wg sync.WaitGroup
		for _, c := range callers {
			wg.Go(func() { c.askFor(ctx, r.s.o.outage/3, r.s.o.bin) })
		}
		wg.Wait()
	}
	askForAThird()
	r.far.Proc.Kill()
	r.startCutOff(ctx)
	askForAThird()
	r.far.Proc.Terminate(stopTimeout)
	r.startCutOff(ctx)
	askForAThird()

	if _, err := r.far.IssueToken(ctx, unseen, ""); err == nil {
		return nil, errors.New("the far node was not cut off: it knows a client that was created meanwhile")
	}
	for _, c := range callers {
		figures = append(figures, regionFigure{
			fmt.Sprintf("%s that failed in an outage of %s", c.name, r.s.o.outage), float64(c.failed), fmt.Sprint("of ", c.sent),
		})
	}

	repair()
	if err := r.awaitEqualData(ctx); err != nil {
		return figures, err
	}
	return figures, awaitTokens(ctx, callers)
}

// awaitTokens waits until each caller has got a token. A node that has caught up needs a moment to learn that.
func awaitTokens(ctx context.Context, callers []*outageCaller) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, c := range callers {
		if err := proc.RetryUntil(ctx, c.name, c.ask); err != nil {
			return err
		}
	}
	return nil
}

// startCutOff starts the far node. If it does not get ready, the failures of its callers show that.
func (r *twoRegions) startCutOff(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, outageRestart)
	defer cancel()
	r.c.HTTP.CloseIdleConnections()
	if r.startFar(ctx) != nil {
		fmt.Fprintf(os.Stderr, "the cut-off node of %s did not get ready\n", r.s.o.bin)
	}
}

// allowOutage turns outage mode on.
func (r *twoRegions) allowOutage(ctx context.Context) error {
	change := admin.PatchTenant(fillTenant, nil, admin.TenantChange{}).WithBody(map[string]any{"outage_bound": "24h"})
	return r.leader.WriteAdmin(ctx, change, nil)
}

func (r *twoRegions) newOutageCallers(ctx context.Context) ([]*outageCaller, error) {
	key := clientkey.New()
	bySecret, secretErr := r.leader.CreateClient(ctx, nil)
	byKey, keyErr := r.leader.CreateClient(ctx, keyClient("signer", key))
	platform, platformErr := trustPlatform(ctx, r.leader.API)
	checker, checkerErr := newJWTChecker(ctx, r.leader.API)
	user, userErr := r.newSession(ctx)

	askForJWT := func(c proc.Client, form func() url.Values) func(context.Context) error {
		return func(ctx context.Context) error {
			token, err := r.far.RequestToken(ctx, c, form())
			if err != nil {
				return err
			}
			if !checker.isSigned(token) {
				return errors.New("the cluster's keys do not verify the token")
			}
			return nil
		}
	}

	return []*outageCaller{
		{name: "JWTs by secret", ask: askForJWT(bySecret, func() url.Values { return url.Values{"grant_type": {"client_credentials"}} })},
		{name: "JWTs by key", ask: askForJWT(proc.Client{}, func() url.Values { return key.NewTokenForm(byKey.ID, regionsIssuer) })},
		{name: "JWTs by workload", ask: askForJWT(proc.Client{}, func() url.Values { return newWorkloadForm(platform, "pod", regionsIssuer) })},
		{name: "refreshes", ask: func(ctx context.Context) error { return user.refresh(ctx, r.far.API) }},
	}, errors.Join(secretErr, keyErr, platformErr, checkerErr, userErr)
}
