package gatewayapi

import (
	"bytes"
	"io"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// snapshotTimeout limits one snapshot stream.
const snapshotTimeout = 10 * time.Minute

// handleSnapshot handles GET /gateway/v1/revocations/snapshot. It streams all unexpired revocations that the
// gateway may see, with the number of the latest event that the snapshot includes.
func (a *api) handleSnapshot(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	values, err := httpapi.ParseQuery(c)
	if err != nil {
		return err
	}
	extraKinds := selectRegistryKinds(values.Get(wire.ParamAlso))
	if extraKinds != "" {
		if gw.revocationsOnly {
			return errRevocationsOnly
		}
		c.Response.Header.Set(wire.HeaderAlso, extraKinds)
	}

	c.SetStatusCode(fasthttp.StatusOK)
	c.SetContentType(wire.TypeSnapshot)
	asJSON := httpapi.AcceptWeight(c, wire.TypeJSON) > max(httpapi.AcceptWeight(c, wire.TypeSnapshot), 0)
	if asJSON {
		c.SetContentType(wire.TypeJSON)
	}
	if c.IsHead() {
		return nil
	}

	owner := strings.Join(gw.tenants, " ")
	if err := a.Pollers.beginSnapshot(owner); err != nil {
		return err
	}
	log, err := v.OpenLog() // use the log's head, not v's: newer events may have replaced older ones
	if err != nil {
		a.Pollers.endSnapshot(owner)
		return oauth.TemporarilyUnavailable.With("the state was just replaced, or this node is shutting down; try again").WithRetryAfter(1)
	}

	key := snapshotKey{string(gw.credential), gw.gateway, owner, extraKinds, log.Epoch, 0}
	snapshot := &encodedSnapshot{head: log.Head, clock: log.Clock}
	if kept := a.snapshots.find(key); kept != nil && !asJSON && kept.canServe(c, log) {
		snapshot = kept
	}
	hash, err := a.hashAt(v, log.SpanAt, gw, snapshot.head)
	if err != nil {
		log.Close()
		a.Pollers.endSnapshot(owner)
		return err
	}
	c.Response.Header.Set(wire.HeaderHash, hash)
	c.Response.Header.Set(wire.HeaderClock, strconv.FormatInt(snapshot.clock/1000, 10))

	if snapshot.body != nil {
		log.Close()
		c.SetBodyStream(&keptStream{bytes.NewReader(snapshot.body), func() { a.Pollers.endSnapshot(owner) }}, len(snapshot.body))
		return nil
	}

	cluster := v.Cluster()
	a.streamSnapshot(c, owner, func(to io.Writer) error {
		defer log.Close()
		events := a.snapshotEvents(v, log, gw, extraKinds)
		if asJSON {
			position := wire.Delta{Cluster: cluster.GetId(), Epoch: log.Epoch, Head: log.Head, Hash: hash}
			return position.WriteJSON(to, events)
		}
		if err := wire.EncodeSnapshot(io.MultiWriter(to, snapshot), cluster.GetId(), log.Epoch, log.Head, events); err != nil {
			return err
		}
		a.snapshots.keep(key, snapshot)
		return nil
	})
	return nil
}

// streamSnapshot streams the output of write as the response body; an error aborts the response. When write
// returns, the snapshot no longer counts against the limit on concurrent snapshots.
func (a *api) streamSnapshot(c *fasthttp.RequestCtx, owner string, write func(to io.Writer) error) {
	out, in := io.Pipe()
	body := &responseStream{PipeReader: out, done: make(chan struct{})}
	go func() { // exits when write returns, which Close forces
		defer close(body.done)
		defer a.Pollers.endSnapshot(owner)
		_ = in.CloseWithError(write(in))
	}()
	c.SetBodyStream(body, -1)
}

// responseStream is a response body that a goroutine writes through a pipe. The server closes it when the
// response completes or fails.
type responseStream struct {
	*io.PipeReader
	done chan struct{}
}

// Close closes the pipe and waits for the writing goroutine to exit.
func (s *responseStream) Close() error {
	err := s.PipeReader.Close()
	<-s.done
	return err
}

// snapshotEvents iterates over the revocation events in log that the gateway gw may see. The result
// includes one event with the definition of each key manager, API and API key, if extraKinds lists its kind.
func (a *api) snapshotEvents(v *state.View, log *state.Log, gw *caller, extraKinds string) iter.Seq2[wire.Event, error] {
	const kinds = "," + revocationKinds + ","
	return func(yield func(wire.Event, error) bool) {
		more := true
		err := log.EachAfter(0, func(e *state.Event) bool {
			ofRegistry := isRegistryKind(e.GetKind()) && strings.Contains(extraKinds, e.GetKind())
			if !gw.canSeeEvent(e) || !ofRegistry && !strings.Contains(kinds, ","+e.GetKind()+",") {
				return true
			}

			item := gatewayform.Event(e)
			if ofRegistry {
				if err := gatewayform.FillRegistryEvent(v, log, e, &item, a.Claims); err != nil {
					more = false
					yield(wire.Event{}, err)
					return false
				}
				if string(item.Data) == "null" {
					return true
				}
			}
			more = yield(item, nil)
			return more
		})
		if err != nil && more {
			yield(wire.Event{}, err)
		}
	}
}
