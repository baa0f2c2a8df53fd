package mailer

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Limits of the queue. One tenant cannot fill it.
const (
	MaxQueued          = 2000
	MaxQueuedPerTenant = 500
)

// Stats counts what happened to mails since the start.
type Stats struct {
	Sent    uint64 // the mail server accepted the mail
	Retried uint64 // an attempt failed, and another will follow
	Failed  uint64 // the last attempt failed
	Dropped uint64 // the queue was full
	Queued  int    // mails in the queue now
}

// Stats returns the current counts.
func (m *Mailer) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Stats{Sent: m.sent.Load(), Retried: m.retried.Load(), Failed: m.failed.Load(), Dropped: m.dropped.Load(), Queued: m.queued}
}

// Enqueue adds msg to the queue without waiting. It returns false if the queue or the tenant's share is full.
func (m *Mailer) Enqueue(msg Message) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.queued >= MaxQueued || m.byTenant[msg.Tenant] >= MaxQueuedPerTenant {
		m.dropped.Add(1)
		return false
	}
	m.queued++
	m.byTenant[msg.Tenant]++
	m.queue <- msg // never blocks: the channel has room for MaxQueued mails
	return true
}

func (m *Mailer) release(tenant string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queued--
	m.byTenant[tenant]--
	if m.byTenant[tenant] == 0 {
		delete(m.byTenant, tenant)
	}
	if m.queued == 0 {
		select {
		case m.emptied <- struct{}{}:
		default:
		}
	}
}

// Run sends queued mails until ctx is done. It then gives up the remaining mails, so call Drain first.
func (m *Mailer) Run(ctx context.Context) {
	var deliveries sync.WaitGroup
	defer deliveries.Wait()
	for {
		select {
		case msg := <-m.queue:
			deliveries.Go(func() {
				defer m.release(msg.Tenant)
				m.recordResult(msg, m.deliver(ctx, msg))
			})
		case <-ctx.Done():
			return
		}
	}
}

// Drain gives each queued mail a last attempt without a pause. It waits until the queue is empty or ctx is
// done, and returns the number of mails that are still queued. Run must be running. Call Drain only once.
func (m *Mailer) Drain(ctx context.Context) (left int) {
	close(m.draining)
	for m.Stats().Queued > 0 && ctx.Err() == nil {
		select {
		case <-m.emptied:
		case <-ctx.Done():
		}
	}
	return m.Stats().Queued
}

// errStopped is the result of a mail that was still queued when Run ended.
var errStopped = errors.New("the node stopped before the mail server accepted the mail")

// deliver sends msg, and repeats the attempt after each of the configured pauses. After Drain, it makes at
// most one more attempt.
func (m *Mailer) deliver(ctx context.Context, msg Message) error {
	built, err := m.build(msg)
	if err != nil {
		return err
	}

	for i, pause := range m.cfg.Pauses {
		err := m.attempt(ctx, m.background, built)
		if err == nil || isPermanent(err) {
			return err
		}
		if ctx.Err() != nil {
			return errStopped
		}

		m.retried.Add(1)
		if i == 0 {
			m.cfg.Log.Warn("a mail is delayed and will be sent again", "tenant", msg.Tenant, "subject", msg.Subject, "err", err)
		}
		select {
		case <-time.After(pause):
		case <-m.draining:
			return m.attempt(ctx, m.background, built)
		case <-ctx.Done():
			return errStopped
		}
	}
	return m.attempt(ctx, m.background, built)
}
