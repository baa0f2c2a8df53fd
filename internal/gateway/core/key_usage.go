package core

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const (
	// reportPause is the time between two reports of used API keys. Each request of a long report adds a second.
	reportPause = 4 * time.Second
	// lastReportLimit is how long the report may delay the gateway's stop.
	lastReportLimit = time.Second
	// maxUnreported limits the memory while no node takes a report.
	maxUnreported = 200_000
)

// keyUsage holds the latest uses of API keys that no node knows of yet.
type keyUsage struct {
	mu     sync.Mutex
	usedAt map[usedKey]time.Time
	wake   chan struct{} // has room for one
}

type usedKey struct{ tenant, id string }

func (u *keyUsage) note(key usedKey, at time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.usedAt == nil {
		u.usedAt = map[usedKey]time.Time{}
		select {
		case u.wake <- struct{}{}:
		default:
		}
	}
	if old, found := u.usedAt[key]; at.After(old) && (found || len(u.usedAt) < maxUnreported) {
		u.usedAt[key] = at
	}
}

func (u *keyUsage) take() map[usedKey]time.Time {
	u.mu.Lock()
	defer u.mu.Unlock()
	taken := u.usedAt
	u.usedAt = nil
	return taken
}

// startKeyReports tells the cluster which API keys are used until ctx ends. wait then sends the last report.
func (g *Gateway) startKeyReports(ctx context.Context) (wait func()) {
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-g.keyUsage.wake:
				sleepFor(ctx, reportPause+time.Duration(g.reportKeys(ctx))*time.Second)
			}
		}
	})
	return func() {
		reporter.Wait()
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastReportLimit)
		defer cancel()
		g.reportKeys(last)
	}
}

// reportKeys sends the unreported uses, and keeps those that no node takes. It returns the number of requests.
func (g *Gateway) reportKeys(ctx context.Context) (requests int) {
	usedAt := g.keyUsage.take()
	for keys := range slices.Chunk(slices.Collect(maps.Keys(usedAt)), wire.MaxKeyUses) {
		var usage wire.Usage
		for _, key := range keys {
			age := max(g.cfg.Clock.Now().Sub(usedAt[key]), 0)
			usage.APIKeys = append(usage.APIKeys, wire.KeyUse{Tenant: key.tenant, ID: key.id, AgeMS: age.Milliseconds()})
		}
		requests++
		takesIt := func(node string) bool { return g.client.postReport(ctx, node+"/gateway/v1/usage", usage) == nil }
		if !slices.ContainsFunc(g.nodes.preferredURLs(2), takesIt) {
			break // the sync reports what is wrong with the nodes
		}
		for _, key := range keys {
			delete(usedAt, key)
		}
	}
	for key, at := range usedAt {
		g.keyUsage.note(key, at)
	}
	return requests
}

// errBadReport means that no node will take a report as it is.
var errBadReport = errors.New("the node cannot read the report")

func (c *client) postReport(ctx context.Context, address string, report any) error {
	body, err := json.Marshal(report)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := c.do(ctx, func() (*http.Request, error) {
		req, err := http.NewRequest(http.MethodPost, address, bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		req.Header.Set("Content-Type", wire.TypeJSON)
		return req, nil
	})
	if err != nil {
		return err
	}
	_ = resp.Body.Close()

	switch resp.StatusCode {
	case http.StatusNoContent:
		return nil
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
		return errBadReport
	}
	return statusError(resp)
}
