package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	popularAPIRow  = "popular_api"
	callersPageRow = "callers_first_page"
	popularAPIPath = "/admin/v1/apis/popular"

	popularSubscribers  = 3000
	keysOfOneSubscriber = 5
)

// popularBed has a node with an API to which many applications subscribe, each with some API keys.
type popularBed struct {
	node   *runningServer
	writer proc.Client
}

func popularAPIComparisons() []comparison {
	return []comparison{
		{popularAPIRow + "_deleted", popularAPIRow, "delete_wait_ms", "ms"},
		{popularAPIRow + "_undeleted", popularAPIRow, "undelete_wait_ms", "ms"},
		{callersPageRow, callersPageRow, "cpu_ms", "ms CPU"},
	}
}

func (s *testbed) popularAPISetups() []rowSetup {
	b := &popularBed{}
	return []rowSetup{
		{popularAPIRow, func(ctx context.Context) (runner, error) { return b.measure, b.start(ctx, s) }},
		{callersPageRow, func(ctx context.Context) (runner, error) { return b.measureFirstPage, b.start(ctx, s) }},
	}
}

func (b *popularBed) start(ctx context.Context, s *testbed) (err error) {
	if b.node, err = s.namedNode(ctx, "keyraft-popular-api"); err != nil {
		return err
	}
	if b.writer, err = b.node.register(ctx, opaqueClient("bystander")); err != nil {
		return err
	}

	if err := b.node.api.Write(ctx, "POST", "/admin/v1/scopes", object{"name": "popular:read"}, nil); err != nil {
		return err
	}
	api := object{
		"name": "popular", "audience": []string{"https://popular.example"},
		"operations": []object{{"path": "/*", "scopes": []string{"popular:read"}}},
	}
	if err := b.node.api.Write(ctx, "POST", "/admin/v1/apis", api, nil); err != nil {
		return err
	}

	errs := make([]error, 32)
	var writers sync.WaitGroup
	for w := range errs {
		writers.Go(func() {
			for i := w; i < int(s.o.sized(popularSubscribers)) && errs[w] == nil; i += len(errs) {
				errs[w] = b.addSubscriber(ctx, i)
			}
		})
	}
	writers.Wait()
	return errors.Join(errs...)
}

func (b *popularBed) addSubscriber(ctx context.Context, i int) error {
	const applications = "/devportal/v1/applications"
	api := b.node.api

	var app struct{ ID string }
	if err := api.Write(ctx, "POST", applications, object{"name": fmt.Sprint("partner-", i)}, &app); err != nil {
		return err
	}
	if err := api.Write(ctx, "POST", "/admin/v1/subscriptions", object{"api": "popular", "application": app.ID}, nil); err != nil {
		return err
	}
	for range keysOfOneSubscriber {
		if err := api.Write(ctx, "POST", applications+"/"+app.ID+"/api-keys", object{}, nil); err != nil {
			return err
		}
	}
	return nil
}

// measure deletes the API and undeletes it, and returns the longest wait of a write during each.
func (b *popularBed) measure(ctx context.Context) (loadgen.Metrics, error) {
	deleted, err := b.measureWait(ctx, "DELETE", popularAPIPath)
	if err != nil {
		return nil, err
	}
	undeleted, err := b.measureWait(ctx, "POST", popularAPIPath+"/undelete")
	if err != nil {
		return nil, err
	}

	m := loadgen.Metrics{"delete_wait_ms": deleted, "undelete_wait_ms": undeleted}
	return m, b.change(ctx, "PATCH", popularAPIPath, object{"enabled": true})
}

// measureFirstPage asks for the API's callers as the portal does. A build whose report has no pages refuses that, and sends them all.
func (b *popularBed) measureFirstPage(ctx context.Context) (loadgen.Metrics, error) {
	const pageSize, repeats = 50, 3
	cpu, _, err := measureCPU(func() error {
		for range repeats {
			var report struct{ Items []struct{} }
			err := b.node.api.Call(ctx, "GET", fmt.Sprint(popularAPIPath, "/access?limit=", pageSize), nil, &report)
			if proc.StatusOf(err) == http.StatusBadRequest {
				err = b.node.api.Call(ctx, "GET", popularAPIPath+"/access", nil, &report)
			}
			if err != nil || len(report.Items) < pageSize {
				return errors.Join(err, errors.New("the report lacks callers"))
			}
		}
		return nil
	}, b.node.proc.PID())
	return loadgen.Metrics{"cpu_ms": millis(cpu) / repeats}, err
}

// measureWait returns the longest wait of a write during a change, in milliseconds.
func (b *popularBed) measureWait(ctx context.Context, method, path string) (float64, error) {
	return b.node.measureLongestWait(ctx, b.writer, func() error { return b.change(ctx, method, path, nil) })
}

// change sends a request and waits for a complete receipt, so that none of its batches runs beside the next measurement.
func (b *popularBed) change(ctx context.Context, method, path string, body any) error {
	if err := b.node.api.Write(ctx, method, path, body, nil); err != nil {
		return err
	}

	var receipt struct{ Complete bool }
	for !receipt.Complete {
		if err := b.node.api.Call(ctx, "GET", "/admin/v1/receipt", nil, &receipt); err != nil {
			return err
		}
	}
	return nil
}

// measureLongestWait gets one opaque token after the other for writer while work runs, and returns the longest wait in milliseconds.
// A write that gets 503 is repeated, and its wait goes on.
func (n *runningServer) measureLongestWait(ctx context.Context, writer proc.Client, work func() error) (float64, error) {
	done := make(chan error, 1)
	go func() { done <- work() }()

	var longest time.Duration
	for {
		began := time.Now()
		_, err := n.api.IssueToken(ctx, writer, "")
		for proc.StatusOf(err) == http.StatusServiceUnavailable && sleepContext(ctx, 50*time.Millisecond) == nil {
			_, err = n.api.IssueToken(ctx, writer, "")
		}
		if err != nil {
			return 0, err
		}
		longest = max(longest, time.Since(began))

		select {
		case err := <-done:
			return longest.Seconds() * 1000, err
		case <-time.After(2 * time.Millisecond):
		}
	}
}
