package webhooks

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/net/retryafter"
)

const (
	// Timeout limits one request to a receiver.
	Timeout = 15 * time.Second
	// maxAnswer is how many bytes of an answer are read and dropped. Nobody sees them, since the receiver may be a private server.
	maxAnswer = 64 << 10
)

// Sender delivers the events of all webhooks. Its exported fields are required. It is safe for concurrent use.
type Sender struct {
	View    state.ViewFunc
	Propose command.Propose
	Now     func() time.Time
	Log     *slog.Logger
	Seal    func(v *state.View, label string, plain []byte) (string, error)
	Open    state.OpenFunc
	// Dial returns a client for a receiver's TLS settings, which may be nil. The client has connections of its own.
	Dial func(v *state.View, t *state.ServerTLS) (*outbound.Client, error)

	delivered, failed atomic.Uint64
	workers           sync.Map // *worker by key
}

// refusal is an answer other than 2xx.
type refusal struct {
	status int
	wait   time.Duration // that Retry-After asks for
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("the receiver answered %d %s", r.status, http.StatusText(r.status))
	switch {
	case r.status == http.StatusGone:
		return text + ", which disables a webhook"
	case r.status == http.StatusUnauthorized || r.status == http.StatusForbidden:
		return text + "; check whether it has the present secret"
	case r.status < http.StatusBadRequest:
		return text + "; redirects are not followed, so give the final address"
	}
	return text
}

// send makes one attempt. Its errors name no URL, whose query may be a credential.
func (s *Sender) send(ctx context.Context, v *state.View, client *outbound.Client, w *state.Webhook, e *event) error {
	body, err := e.encode()
	if err != nil {
		return fmt.Errorf("row %d of the audit log is damaged; replay from the next one", e.first)
	}
	id, now := e.id(), s.Now()
	signature, err := s.sign(v, w, id, now, body)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	answer, err := client.Call(ctx, outbound.Request{
		Method: http.MethodPost, URL: w.GetUrl(), Body: body, Limit: maxAnswer, Repeatable: true, StatusOnly: true,
		Header: http.Header{
			"Content-Type": {"application/json"}, "Webhook-Id": {id}, "Webhook-Signature": {signature},
			"Webhook-Timestamp": {strconv.FormatInt(now.Unix(), 10)},
			"Idempotency-Key":   nil, // not sent, but net/http then repeats a POST whose kept connection was closed
		},
	})
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the receiver did not answer within %v; it should answer first, and do its work afterwards", Timeout)
	case err != nil:
		return err
	case answer.Status/100 != 2:
		wait, _ := retryafter.Parse(answer.Header)
		return &refusal{answer.Status, wait}
	}
	return nil
}

// SendTest sends one event of the type webhook.test from this node, also if w is disabled or others are waiting. It stores
// nothing. The error is for administrators only.
func (s *Sender) SendTest(ctx context.Context, v *state.View, w *state.Webhook) error {
	client, err := s.Dial(v, w.GetTls())
	if err != nil {
		return err
	}
	defer client.Close()
	data := fmt.Appendf(nil, `{"nonce":%q}`, rand.Text())
	return s.send(ctx, v, client, w, &event{Type: typeTest, Time: s.Now().UTC().Truncate(time.Millisecond), Tenant: w.GetTenant(), Data: data})
}

// Stats describes the work of this node. Failing and Lag are zero unless it is the leader.
type Stats struct {
	Delivered, Failed uint64        // attempts since the start of the process
	Failing           int           // enabled webhooks whose latest attempt has failed
	Lag               time.Duration // age of the oldest event that is being sent or waits for its next attempt
}

// Stats returns the present figures.
func (s *Sender) Stats() Stats {
	stats := Stats{Delivered: s.delivered.Load(), Failed: s.failed.Load()}
	s.workers.Range(func(_, value any) bool {
		if w := value.(*worker).waiting.Load(); w != nil {
			if stats.Lag = max(stats.Lag, s.Now().Sub(w.since)); w.hasFailed {
				stats.Failing++
			}
		}
		return true
	})
	return stats
}
