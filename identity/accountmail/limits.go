package accountmail

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/signup"
)

// Limits against floods. Each kind of mail is counted separately, so that a flood of reset requests cannot stop
// an alert.
const (
	// maxPerHour limits the mails of one kind to one mailbox, and those for one user, in each hour of the clock.
	// A reset link lasts an hour, so a user whose limit is used up has a valid link.
	maxPerHour = 5
	// maxPerIP limits the reset requests from one IP address within ipWindow.
	maxPerIP = 20
	ipWindow = 10 * time.Minute
	// maxWaitingResets limits the reset requests whose account has not been looked up yet.
	maxWaitingResets = 1024
)

// mailboxOf returns the key under which mails to an address are counted. It ignores a "+tag", because all tags
// reach one mailbox.
func mailboxOf(address string) string {
	local, domain, _ := strings.Cut(identity.FoldAddress(address), "@")
	local, _, _ = strings.Cut(local, "+")
	return local + "@" + domain
}

// countOnNode counts one mail against this node's limits for the tenant, the user and the mailbox. It returns
// ErrLimit and counts nothing if one of them is reached.
func (s *Service) countOnNode(now time.Time, user *state.User, kind, to string) error {
	return s.countAbout(now, user, kind, "", to)
}

// countAbout is countOnNode with limits for the user and the mailbox that hold for each topic, so that the mails about one thing do not
// keep her from hearing of another.
func (s *Service) countAbout(now time.Time, user *state.User, kind, topic, to string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now = now.Truncate(time.Hour) // the window then ends with the hour, like the limit of the cluster
	limits := [...]struct {
		key  string
		most int
	}{
		{kind, s.cfg.TenantLimit},
		{kind + " for " + user.GetId() + " " + topic, maxPerHour},
		{kind + " to " + mailboxOf(to) + " " + topic, maxPerHour},
	}
	for _, limit := range limits {
		if s.hourly.Count(now, user.GetTenant(), limit.key) >= limit.most {
			s.limited.Add(1)
			return ErrLimit
		}
	}
	for _, limit := range limits {
		s.hourly.Add(now, user.GetTenant(), limit.key)
	}
	return nil
}

// countInCluster is countOnNode, and also counts the mail against the mailbox's limit in the whole cluster. The
// node's limit comes first and bounds these writes.
func (s *Service) countInCluster(ctx context.Context, user *state.User, kind, to string) error {
	now := s.cfg.Now()
	if err := s.countOnNode(now, user, kind, to); err != nil {
		return err
	}

	for slot := range maxPerHour {
		err := s.useUpSlot(ctx, now, user.GetTenant(), kind+" "+mailboxOf(to), slot)
		if !errors.Is(err, command.AlreadyUsed) {
			return err
		}
	}
	s.limited.Add(1)
	return ErrLimit
}

// useUpSlot consumes one of the numbered one-time values that the cluster has for a key in this hour, or returns command.AlreadyUsed.
func (s *Service) useUpSlot(ctx context.Context, now time.Time, tenant, key string, slot int) error {
	end := now.Truncate(time.Hour).Add(time.Hour).Unix()
	hash := sha256.Sum256([]byte(key))
	return s.cfg.Propose.Commit(ctx, &command.Consume{
		Tenant: tenant, ValueKind: "mail", Id: fmt.Sprintf("%x %d %d", hash[:16], end, slot),
		ExpiresAt: end + 60, // the leader's clock may be ahead
	})
}

// countNetwork counts a sign-up against the limit of the caller's network in the whole cluster, or returns ErrLimit. The node counts
// the slots that it has tried, and so tries none twice.
func (s *Service) countNetwork(ctx context.Context, t *state.Tenant, network string) error {
	now := s.cfg.Now()
	key := kindSignUp + " from " + network
	most := int(cmp.Or(t.GetSettings().GetSignUpLimit(), signup.DefaultLimit))
	for s.hourly.Count(now.Truncate(time.Hour), t.GetId(), key) < most {
		slot := s.hourly.Add(now.Truncate(time.Hour), t.GetId(), key)
		if slot > most { // another request was quicker
			break
		}
		if err := s.useUpSlot(ctx, now, t.GetId(), key, slot); !errors.Is(err, command.AlreadyUsed) {
			return err
		}
	}

	s.limited.Add(1)
	return ErrLimit
}
