package applications

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

const (
	firstWait = 5 * time.Second
	lastWait  = 30 * time.Minute
	// giveUpAfter is how long a pending change is retried before it needs manual attention.
	giveUpAfter = 7 * 24 * time.Hour
	// pendingChangesAtOnce limits how many of a tenant's key managers are called concurrently.
	pendingChangesAtOnce = 32
	// pendingChangesTime is how long one run keeps starting pending changes. The rest wait for the next run, so one
	// slow server does not delay other tenants.
	pendingChangesTime = 10 * time.Second
)

// RunPendingChanges runs on the leader and sends the queued deletions of clients that are due to their key
// managers. Each key manager has its own sequence, so an unresponsive server does not block the others.
func (s *Service) RunPendingChanges(ctx context.Context) error {
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}

	now := s.cfg.Now().UnixMilli()
	due := map[string][]*state.PendingChange{}
	for _, e := range v.PendingChanges("") {
		if !e.GetGivenUp() && e.GetNextAt() <= now {
			m := e.GetTenant() + "/" + e.GetKey().GetKeyManager()
			due[m] = append(due[m], e)
		}
	}

	begin, cancel := context.WithTimeout(ctx, pendingChangesTime)
	defer cancel()
	var wg sync.WaitGroup
	line := fairshare.New(pendingChangesAtOnce, len(due))
	for _, changes := range due {
		wg.Go(func() {
			leave, err := line.AcquireSlot(begin, changes[0].GetTenant(), 1)
			if err != nil {
				return
			}
			defer leave()

			for _, e := range changes {
				if begin.Err() != nil || !s.tryPending(ctx, v, e) {
					return
				}
			}
		})
	}
	wg.Wait()
	return ctx.Err()
}

// tryPending tries to send one queued client change to its key manager and stores the outcome. It returns
// false if the key manager is unreachable or busy, so that its other changes can wait.
func (s *Service) tryPending(ctx context.Context, v *state.View, e *state.PendingChange) (answered bool) {
	mayAppear := e.GetKey().GetStep() == state.KeyStepRegister && s.isLocked(e.GetKey()) // its registration may still arrive
	err := s.do(ctx, v, e)
	if err == nil {
		// on failure the change is harmlessly repeated
		_, _ = s.proposeWithNewKey(ctx, &command.DeletePendingChange{
			Tenant: e.GetTenant(), Application: e.GetApplication(), KeyId: e.GetKeyId(), Confirmed: !mayAppear,
		})
		return true
	}
	if ctx.Err() != nil { // canceled locally; not the key manager's fault
		return false
	}

	next := proto.CloneOf(e)
	next.Key = nil // it stays as it is
	next.Attempts++
	next.Error = truncateError(err.Error())
	next.NextAt = s.cfg.Now().Add(pauseAfter(next.GetAttempts())).UnixMilli()
	next.GivenUp = s.cfg.Now().UnixMilli()-e.GetCreatedAt() > giveUpAfter.Milliseconds()
	_, _ = s.proposeWithNewKey(ctx, &command.PutPendingChange{Change: next, Expect: e.GetGeneration()}) // on failure it is just retried sooner
	return !errors.Is(err, keymanagers.ErrUnreachable) && !errors.Is(err, keymanagers.ErrBusy)
}

// keepForDeletion gives k's client ID and credentials to its pending deletion, because they have arrived after the key was
// deleted. Otherwise the client could be neither revoked nor deleted. The error is command.NotFound if no deletion is pending.
func (s *Service) keepForDeletion(ctx context.Context, k *state.ApplicationKey) error {
	for ctx = authz.AsServer(ctx); ; {
		v, err := s.cfg.View(ctx, state.Linearizable)
		if err != nil {
			return err
		}
		e := v.PendingChange(k.GetTenant(), k.GetApplication(), k.GetId())
		if e.GetKey() == nil {
			return command.NotFound
		}
		next := proto.CloneOf(e)
		next.Key = k
		next.NextAt = s.cfg.Now().UnixMilli()
		_, err = s.proposeWithNewKey(ctx, &command.PutPendingChange{Change: next, Expect: e.GetGeneration()})
		if !errors.Is(err, command.Stale) {
			return err
		}
	}
}

// pauseAfter returns the exponential backoff, with jitter, after the given number of attempts.
func pauseAfter(attempts uint32) time.Duration {
	wait := min(firstWait<<min(attempts-1, 10), lastWait)
	return wait/2 + rand.N(wait)
}

// secretWorkedNote begins the error of a pending deletion once the client's secret was seen to work. A later attempt
// needs to know that, and the error is all that an attempt can store.
const secretWorkedNote = "the secret has worked since the key was deleted; "

func (s *Service) do(ctx context.Context, v *state.View, e *state.PendingChange) error {
	secretWorked := strings.HasPrefix(e.GetError(), secretWorkedNote)
	err := s.sendDeletion(ctx, v, e.GetKey(), &secretWorked)
	if err != nil && secretWorked {
		return fmt.Errorf("%s%w", secretWorkedNote, err)
	}
	return err
}

// sendDeletion deletes k's client. secretWorked is its keymanagers.Client.SecretWorked, before and after the call.
func (s *Service) sendDeletion(ctx context.Context, v *state.View, k *state.ApplicationKey, secretWorked *bool) error {
	_, connector, err := s.connectorFor(v, k)
	if errors.Is(err, errNoManager) {
		return nil
	}
	if err != nil {
		return err
	}

	secrets, err := s.open(v, k)
	if err != nil {
		return err
	}

	c := clientOf("", k, secrets)
	if c.ID == "" {
		mayExist := secrets.MayExist || k.GetState() == state.KeyPending
		if c, err = findUnfinished(ctx, connector, c, mayExist); err != nil || c.ID == "" {
			return err
		}
		if c.ID != k.GetConsumerKey() { // no revocation has reached it
			found := proto.CloneOf(k)
			found.ConsumerKey = c.ID
			if err := s.keepForDeletion(ctx, found); err != nil {
				return err
			}
		}
	}

	c.SecretWorked = *secretWorked
	err = deleteClient(ctx, connector, k.GetKeyManagerId(), &c)
	*secretWorked = c.SecretWorked
	return err
}

// findUnfinished returns the client that a failed registration has left. Its ID is "" if there is none. mayExist means that
// an attempt got no clear answer.
func findUnfinished(
	ctx context.Context, connector keymanagers.Connector, want keymanagers.Client, mayExist bool,
) (found keymanagers.Client, err error) {
	if _, lists := connector.(keymanagers.Lister); lists || !mayExist {
		want.ID, err = keymanagers.FindClientID(ctx, connector, want.Name)
		return want, err
	}
	if recreator, ok := connector.(keymanagers.Recreator); ok {
		return recreator.Recreate(ctx, want)
	}
	return want, fmt.Errorf("%w, because its registration got no clear answer; look there for a client named %s",
		keymanagers.ErrUnconfirmed, want.Name)
}

// PendingChanges lists a tenant's client changes that have not yet reached a key manager, oldest first.
func (s *Service) PendingChanges(v *state.View, tenant string) []*state.PendingChange {
	all := slices.Clone(v.PendingChanges(tenant))
	slices.SortStableFunc(all, func(x, y *state.PendingChange) int {
		return cmp.Or(cmp.Compare(x.GetCreatedAt(), y.GetCreatedAt()), cmp.Compare(x.GetGeneration(), y.GetGeneration()))
	})
	return all
}

// RetryPending immediately sends an application key's queued change to its key manager, even if automatic
// retries have stopped. It returns the change if it is still queued.
func (s *Service) RetryPending(ctx context.Context, v *state.View, tenant, application, key string) (*state.PendingChange, error) {
	if v.PendingChange(tenant, application, key) == nil {
		return nil, command.NotFound
	}
	if err := authz.CheckEffectsIn(ctx, tenant, authz.OwnApplications); err != nil {
		return nil, err
	}
	return s.tryPendingNow(ctx, tenant, application, key)
}

// DropPending discards a pending change without applying it at the key manager.
func (s *Service) DropPending(ctx context.Context, tenant, application, key string) error {
	_, err := s.proposeWithNewKey(ctx, &command.DeletePendingChange{Tenant: tenant, Application: application, KeyId: key})
	return err
}

// clientName returns the name under which app's OAuth client k is registered at a key manager (authorization
// server). The name is the same on every retry. It includes IDs for this cluster, the key manager and k.
func clientName(v *state.View, app *state.Application, k *state.ApplicationKey) string {
	name := strings.Map(func(r rune) rune {
		if strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-", r) {
			return r
		}
		return '-'
	}, app.GetName())
	return strings.Join([]string{name[:min(len(name), 40)], k.GetKeyType(), clusterMarker(v, k.GetKeyManagerId()), k.GetId()}, "_")
}

func clusterMarker(v *state.View, manager uint64) string {
	cluster := v.Cluster()
	return shortBase32(sha256.Sum256([]byte(cluster.GetId()+"/"+strconv.FormatUint(manager, 10))), 5)
}
