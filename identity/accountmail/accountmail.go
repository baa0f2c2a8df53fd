// Package accountmail decides which mails users get: password resets, invitations, sign-ups, address verification
// and alerts of account changes. It also tells both sides of a request for a subscription, administrators that an API waits, and a
// team that somebody has left.
//
// A mail contains fixed text, the tenant's issuer URL and brand, and a few names. These are shortened, and one that a stranger has
// chosen is no link and stays out of the subject, so nobody can use the operator's mail server for her own messages. Limits for each
// recipient, user, tenant and IP address stop floods (ADR 52).
//
// Everything is safe for concurrent use.
package accountmail

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/mailer"
	"github.com/keyraft/keyraft/tenants/audit"
)

// The reasons why a mail is not sent.
var (
	ErrOff         = errors.New("this tenant cannot send mail")
	ErrLimit       = errors.New("too many mails were sent")
	ErrAddress     = errors.New("the address is missing or unusable")
	ErrExternal    = errors.New("a directory or provider manages the user")
	ErrDisabled    = errors.New("the user is disabled")
	ErrUnverified  = errors.New("the address is not verified")
	ErrVerified    = errors.New("the address is already verified")
	ErrHasPassword = errors.New("the user already has a password")
	ErrNoPassword  = errors.New("the user has no password")
	ErrNotSent     = errors.New("the mail server did not accept the mail")
)

// Config configures a Service. All fields but Mailer, Tenants and Tenant are required.
type Config struct {
	Mailer      *mailer.Mailer // nil: no mail is sent
	Tenants     []string       // tenants that may send mail; empty: all
	TenantLimit int            // mails of one kind for each tenant, hour and node

	Propose command.Propose
	View    state.ViewFunc
	Now     func() time.Time
	Resets  *identity.Resets
	Issuer  func(v *state.View, tenant string) (string, error)
	Tenant  func(id string) *state.Tenant // for its brand; nil if there is none
	Count   func(audit.Event)
	Log     *slog.Logger

	// The pages that mails link to, relative to a tenant's issuer.
	ResetPath, VerifyPath, AccountPath, SignUpPath, PortalPath string
}

// Service sends the mails of one node. Create it with New, and call Run.
type Service struct {
	cfg          Config
	texts        map[string]*texts // by language
	resets       chan resetRequest
	requests     chan requestNotice
	deprecations chan *state.API
	toldUpTo     uint64 // the Raft index up to which TellTeams has read

	byIP    window.Window
	mu      sync.Mutex // makes the check and the update of hourly one step
	hourly  window.Window
	limited atomic.Uint64
}

// New returns a Service. It starts no goroutine.
func New(cfg Config) (*Service, error) {
	texts, err := sharedTexts()
	if err != nil {
		return nil, err
	}
	s := &Service{cfg: cfg, texts: texts, byIP: window.Window{Duration: ipWindow}, hourly: window.Window{Duration: time.Hour}}
	if cfg.Mailer != nil {
		s.resets = make(chan resetRequest, maxWaitingResets)
		s.requests = make(chan requestNotice, maxWaitingNotices)
		s.deprecations = make(chan *state.API, maxWaitingNotices)
	}
	return s, nil
}

// Run answers requests for password resets and sends queued mails, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.cfg.Mailer == nil {
		return
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() { s.cfg.Mailer.Run(ctx) })
	sending.Go(func() { s.tellApprovers(ctx) })
	sending.Go(func() { s.tellSubscribers(ctx) })
	for {
		select {
		case r := <-s.resets:
			if r.reached != nil {
				close(r.reached)
			} else if err := s.answerReset(ctx, r); err != nil {
				s.cfg.Log.Warn("a request for a password reset got no mail", "tenant", r.tenant, "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// FinishResets waits until Run has answered the waiting requests for password resets, or ctx is done. A stopping
// node calls it before it leaves the cluster, because each answer needs a write.
func (s *Service) FinishResets(ctx context.Context) {
	if s.cfg.Mailer == nil {
		return
	}
	reached := make(chan struct{})
	select {
	case s.resets <- resetRequest{reached: reached}:
	case <-ctx.Done():
	}
	select {
	case <-reached:
	case <-ctx.Done():
		s.cfg.Log.Warn("this node stops before it has answered all requests for password resets; the users must ask again")
	}
}

// Drain gives each queued mail a last attempt, and waits for the results until ctx is done. Run must be
// running. Call Drain only once.
func (s *Service) Drain(ctx context.Context) {
	if s.cfg.Mailer == nil {
		return
	}
	if left := s.cfg.Mailer.Drain(ctx); left > 0 {
		s.cfg.Log.Warn("this node stops before it has sent all mails; check the mail server, or raise shutdown_timeout", "mails", left)
	}
}

// CheckOn returns nil if this node sends mail for the tenant, and otherwise ErrOff.
func (s *Service) CheckOn(tenant string) error {
	if s.cfg.Mailer == nil || len(s.cfg.Tenants) > 0 && !slices.Contains(s.cfg.Tenants, tenant) {
		return ErrOff
	}
	return nil
}

// IsOn reports whether this node sends mail for the tenant.
func (s *Service) IsOn(v *state.View, tenant string) bool { return s.CheckOn(tenant) == nil }

// Stats counts what happened to this node's mails since the start.
type Stats struct {
	mailer.Stats
	Limited uint64 // mails and requests that a limit stopped
}

// Stats returns the current counts.
func (s *Service) Stats() Stats {
	if s.cfg.Mailer == nil {
		return Stats{}
	}
	return Stats{s.cfg.Mailer.Stats(), s.limited.Load()}
}

// SendTest sends a test mail and waits for the mail server's answer. issuer names the cluster in the mail.
// Errors: ErrOff, ErrAddress, or the mail server's error, which only operators may see.
func (s *Service) SendTest(ctx context.Context, issuer, to string) error {
	if s.cfg.Mailer == nil {
		return ErrOff
	}
	if identity.FoldAddress(to) == "" {
		return ErrAddress
	}
	return s.cfg.Mailer.Send(ctx, s.compose(draft{kind: kindTest, to: to, issuer: issuer, language: languageOf(ctx, nil)}))
}
