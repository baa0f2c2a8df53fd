package mailer

import (
	"context"
	"sync"
	"time"
)

// Limits of the queue. One tenant cannot fill it.
const (
	MaxQueued          = 2000
	MaxQueuedPerTenant = 500
)

// stopGrace is how long queued mails may still take after Run is told to stop.
const stopGrace = 3 * time.Second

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
}

// Run sends queued mails until ctx is done. Each remaining mail then gets a last attempt, within stopGrace.
func (m *Mailer) Run(ctx context.Context) {
	sending, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var deliveries sync.WaitGroup
	start := func(msg Message) {
		deliveries.Go(func() {
			defer m.release(msg.Tenant)
			m.recordResult(msg, m.deliver(sending, ctx.Done(), msg))
		})
	}
	for ctx.Err() == nil {
		select {
		case msg := <-m.queue:
			start(msg)
		case <-ctx.Done():
		}
	}
	for len(m.queue) > 0 {
		start(<-m.queue)
	}
	defer time.AfterFunc(stopGrace, abort).Stop()
	deliveries.Wait()
}

// deliver sends msg, and repeats the attempt after each of the configured pauses. When stop is closed, it
// makes at most one more attempt.
func (m *Mailer) deliver(ctx context.Context, stop <-chan struct{}, msg Message) error {
	built, err := m.build(msg)
	if err != nil {
		return err
	}
	for i, pause := range m.cfg.Pauses {
		err := m.attempt(ctx, m.background, built)
		if err == nil || isPermanent(err) {
			return err
		}
		m.retried.Add(1)
		if i == 0 {
			m.cfg.Log.Warn("a mail is delayed and will be sent again", "tenant", msg.Tenant, "subject", msg.Subject, "err", err)
		}
		select {
		case <-time.After(pause):
		case <-stop:
			return m.attempt(ctx, m.background, built)
		}
	}
	return m.attempt(ctx, m.background, built)
}
