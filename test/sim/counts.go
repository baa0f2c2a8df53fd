package sim

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/internal/gateway/core"
)

// countingEvery says which histories count calls. Such a history lasts some 20 seconds longer, to include the leader's log of counts.
const countingEvery = 16

// counting is one history's calls of an API with a plan.
type counting struct {
	api       string
	token     *token
	began     time.Time
	processes []*core.Gateway // that ran at its start
	admitted  atomic.Int64
}

// startCounting creates an API, and calls it at all gateways until done is closed. It returns when the leader is anywhere between two
// logs of counts. The result is nil if the cluster did not answer.
func (h *history) startCounting(done <-chan struct{}) *counting {
	c := &counting{api: h.newName("api-"), token: h.prepareToken(clientWithLongJWTs), began: time.Now()}
	plan := `{"name":"` + c.api + `","quota":{"limit":1000000,"per":"month"}}`
	api := `{"name":"` + c.api + `","subscription":"open","plans":["` + c.api + `"]}`
	if c.token == nil || !h.send(h.leader(), h.adminRequest("create a plan", "POST", "/plans", plan)).ok() {
		return nil
	}
	if !h.send(h.leader(), h.adminRequest("create "+c.api, "POST", "/apis", api)).ok() {
		return nil
	}
	for _, e := range h.edges {
		c.processes = append(c.processes, e.gateway.Load())
		h.spawn(func(h *history) { h.keepCalling(c, e, done) })
	}
	h.pause(0, counts.LogEvery)
	return c
}

func (h *history) keepCalling(c *counting, e *edge, done <-chan struct{}) {
	for {
		pace := 200*time.Millisecond + max(time.Since(c.began)-time.Minute, 0) // so that a long history stays cheap
		select {
		case <-done:
			return
		case <-time.After(h.dice.between(0, pace)):
		}
		if g := e.gateway.Load(); g != nil {
			if _, err := g.Validate(context.Background(), core.Request{Token: c.token.text, API: c.api}); err == nil {
				c.admitted.Add(1)
			}
		}
	}
}

// checkCounts checks that no call is counted twice (I13). None may be missing either, unless a gateway has ended or was silent for
// very long. c may be nil.
func (h *history) checkCounts(c *counting) {
	if c == nil {
		return
	}

	ended := slices.ContainsFunc(h.edges, func(e *edge) bool { return !slices.Contains(c.processes, e.gateway.Load()) })
	mayLose := ended || time.Since(c.began) > 30*time.Minute
	admitted := c.admitted.Load()
	complete := func() bool {
		r := h.send(h.anyNode(), h.adminRequest("read the usage of "+c.api, "GET", "/apis/"+c.api+"/usage?by=month", ""))
		if r.status == http.StatusNotFound { // a restore has removed the API
			return true
		}
		var usage counts.Series
		if !r.ok() || json.Unmarshal(r.body, &usage) != nil {
			return false
		}
		if usage.Total.Accepted > admitted {
			h.fail("I13", "the usage of %s has %d calls, but gateways have admitted %d", c.api, usage.Total.Accepted, admitted)
		}
		return mayLose || usage.Total.Accepted == admitted
	}

	h.await("the usage of "+c.api+" to have every call", complete)
	time.Sleep(counts.LogEvery + time.Second)
	h.await("the logged usage of "+c.api+" to have every call", complete)
	h.countEffect("counts compared")

	h.send(h.leader(), h.adminRequest("delete "+c.api, "DELETE", "/apis/"+c.api+"?purge=true", "")) // gateways with plans cost more
	h.send(h.leader(), h.adminRequest("delete its plan", "DELETE", "/plans/"+c.api, ""))
}
