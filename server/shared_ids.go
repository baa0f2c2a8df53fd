package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// sharedIDsEvery is how often a node tests whether the scan for shared ids must be repeated.
	sharedIDsEvery = time.Minute
	// sharedIDsChunk is the number of clients checked between pauses. A chunk takes a few milliseconds.
	sharedIDsChunk = 1000
	// maxSharedIDs limits the number of conflicts that one scan reports.
	maxSharedIDs = 100
)

// sharedID describes an ID conflict: an OAuth client has the same ID as a user in the same tenant.
type sharedID struct{ tenant, id, username string }

func (s sharedID) String() string {
	return fmt.Sprintf("tenant %s: the client %s has the id of the user %s, so their tokens have the same sub; delete the client and register it under another id",
		s.tenant, s.id, s.username)
}

// sharedIDs finds clients whose ID equals a user's ID, which older releases (before cluster feature level 2)
// allowed. It scans at startup, after a restore and after an upgrade. It is safe for concurrent use.
type sharedIDs struct {
	view  func() *state.View
	log   *slog.Logger
	found atomic.Pointer[[]sharedID]
}

// Run finds and logs clients that have the same ID as a user. It scans at startup and after a backup restore
// or cluster upgrade, until ctx is done. Call it only after the node has loaded its full state.
func (s *sharedIDs) Run(ctx context.Context) {
	rest := func(d time.Duration) {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	var epoch, level uint64 // values at the last scan
	for ctx.Err() == nil {
		if now := s.view().Counters(); now.Epoch != epoch || now.Level != level {
			if err := s.check(ctx, func(workTime time.Duration) { rest(rowsPauseFactor * workTime) }); err == nil {
				epoch, level = now.Epoch, now.Level
			}
		}
		rest(sharedIDsEvery)
	}
}

// check finds and logs the clients that have the same ID as a user. After each chunk of clients, it calls
// rest with the time spent, so that the caller can pause the scan.
func (s *sharedIDs) check(ctx context.Context, rest func(workTime time.Duration)) error {
	var found []sharedID
	for _, t := range s.view().Tenants() {
		if people, err := s.view().ListUsers(t.GetId(), "", 1); err != nil {
			return err
		} else if len(people) == 0 {
			continue
		}
		for after, more := "", true; more && len(found) < maxSharedIDs; {
			start := time.Now()
			v := s.view()
			names := v.ClientNames(t.GetId(), after, sharedIDsChunk)
			for _, c := range names {
				after = c.ID
				clash, err := findSharedID(v, t.GetId(), c.ID)
				if err != nil {
					return err
				}
				if clash != nil && len(found) < maxSharedIDs {
					found = append(found, *clash)
				}
			}
			more = len(names) == sharedIDsChunk
			rest(time.Since(start))
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
	for _, clash := range found {
		s.log.Warn("a client has the id of a user: delete the client and register it under another id", "tenant", clash.tenant, "client", clash.id, "user", clash.username)
	}
	s.found.Store(&found)
	return nil
}

// findSharedID checks whether a client's ID equals a user's ID or pairwise subject, so that their tokens
// could have the same sub. It returns the client and the user's name, or nil if there is no such user.
func findSharedID(v *state.View, tenant, client string) (*sharedID, error) {
	if isSubject, err := v.IsSubject(tenant, client); err != nil || !isSubject {
		return nil, err
	}
	user, err := v.UserBySubject(tenant, client)
	if errors.Is(err, state.ErrNotFound) { // deleted concurrently
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &sharedID{tenant, client, user.GetUsername()}, nil
}

// ListWarnings returns a warning for each client from the last scan that still shares its ID with a user.
func (s *sharedIDs) ListWarnings() []string {
	found := s.found.Load()
	if found == nil {
		return nil
	}
	var out []string
	v := s.view()
	for _, clash := range *found {
		if _, ok := v.Client(clash.tenant, clash.id); !ok {
			continue
		}
		if now, err := findSharedID(v, clash.tenant, clash.id); err == nil && now != nil {
			out = append(out, now.String())
		}
	}
	return out
}

// Err returns an error that counts the clients with the same ID as a user, or nil if there are none. It omits
// names, because the error appears in the public /readyz?verbose.
func (s *sharedIDs) Err() error {
	if n := len(s.ListWarnings()); n > 0 {
		return fmt.Errorf("clients that have the id of a user: %d; run keyraft operator status to list them", n)
	}
	return nil
}
