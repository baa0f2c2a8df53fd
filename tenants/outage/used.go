package outage

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

const (
	// maxUsed limits the one-time values that a node remembers by itself. They take about 60 MB.
	maxUsed = 1 << 20
	// sweepEvery is the least time between two searches for expired values, in seconds.
	sweepEvery = 60
	// A record in the file is a valueID and the Unix second at which it expires.
	idSize     = 16
	recordSize = idSize + 8
)

// valueID is a hash of a one-time value. It begins with a tenantHash.
type valueID [idSize]byte

type tenantHash [4]byte

// oneTimeValueOf returns the value that c uses up, or nil.
func oneTimeValueOf(c command.Command) *command.Consume {
	switch c := c.(type) {
	case *command.Consume:
		if c.GetValueKind() != state.UsedIssuerKind { // that one is a note, which the whole cluster must see
			return c
		}
	case *command.Redeem:
		if c.GetValueKind() != "" && c.GetAuthorization().GetIssuer() != "" {
			return c.Use()
		}
	}
	return nil
}

// consume proposes c, which uses up a one-time value. This node accepts the value at most once, whichever of its
// uses fall into an outage.
func (g *Gate) consume(ctx context.Context, r *Request, c command.Command, use *command.Consume) (command.Result, error) {
	sum := sha256.Sum256([]byte(use.GetTenant() + "\x00" + use.GetValueKind() + "\x00" + use.GetId()))
	id, tenant := valueID(sum[:]), sha256.Sum256([]byte(use.GetTenant()))
	copy(id[:], tenant[:len(tenantHash{})])

	now := g.cfg.Now().Unix()
	isUsed, err := g.used.lock(ctx, id, now)
	if err != nil {
		return command.Result{}, err
	}
	defer g.used.unlock(id)

	if !isUsed && r.mayEnter() { // afterwards, the state could show this request's own write
		isUsed, err = g.cfg.Node.LocalView().IsConsumed(use.GetTenant(), use.GetValueKind(), use.GetId())
	}
	if isUsed || err != nil {
		return command.Result{Reject: command.AlreadyUsed}, err
	}

	result, err := g.proposeOrEnter(ctx, r, c)
	unapplied := err == nil && result.Reject == command.Accepted && result.Index > g.cfg.Node.LocalView().Index()
	local := IsActive(ctx) && c.Kind() == command.KindConsume
	switch {
	case local && use.GetExpiresAt() <= now:
		return command.Result{Reject: command.AlreadyExpired}, nil
	case local, unapplied && r != nil:
		if err := g.used.add(id, use.GetExpiresAt()); err != nil {
			return command.Result{}, fmt.Errorf("%w: remember a one-time value: %w", ErrNeedsLeader, err)
		}
		return result, nil
	}
	return result, err
}

// usedValues holds the one-time values that this node has accepted and its state does not show. It appends them to a
// file without syncing, so they survive a crash of the process, but perhaps not one of the machine.
type usedValues struct {
	path string // "": there is no file

	mu      sync.Mutex
	expiry  map[valueID]int64         // Unix seconds; nil until the file is read
	locked  map[valueID]chan struct{} // closed by unlock
	counts  map[tenantHash]int        // of expiry; set by sweep
	records int                       // in the file
	sweptAt int64
}

// lock waits until no other request presents the value, and reports whether it is used. now is in Unix seconds.
func (u *usedValues) lock(ctx context.Context, id valueID, now int64) (isUsed bool, err error) {
	u.mu.Lock()
	for u.locked[id] != nil {
		released := u.locked[id]
		u.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return false, command.ErrUnavailable
		}
		u.mu.Lock()
	}
	defer u.mu.Unlock()
	if err := u.load(); err != nil {
		return false, err
	}
	u.sweep(now)
	u.locked[id] = make(chan struct{})
	_, isUsed = u.expiry[id]
	return isUsed, nil
}

func (u *usedValues) unlock(id valueID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	close(u.locked[id])
	delete(u.locked, id)
}

func (u *usedValues) load() error {
	if u.expiry != nil {
		return nil
	}
	content, err := os.ReadFile(u.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the one-time values of the last outage: %w", err)
	}
	u.expiry = make(map[valueID]int64)
	u.locked = make(map[valueID]chan struct{})
	u.records = len(content) / recordSize // the next record overwrites a torn one
	for record := range slices.Chunk(content[:u.records*recordSize], recordSize) {
		u.expiry[valueID(record)] = int64(binary.BigEndian.Uint64(record[idSize:]))
	}
	return nil
}

// sweep forgets the expired values, and writes the file anew if they make up most of it.
func (u *usedValues) sweep(now int64) {
	if u.counts != nil && now < u.sweptAt+sweepEvery {
		return
	}
	u.sweptAt = now
	// The delay allows for requests that are under way, and for a clock that steps back a little.
	maps.DeleteFunc(u.expiry, func(_ valueID, expiry int64) bool { return expiry < now-sweepEvery })
	u.counts = make(map[tenantHash]int)
	for id := range u.expiry {
		u.counts[tenantHash(id[:])]++
	}
	if u.records <= 2*len(u.expiry) {
		return
	}
	u.expiry = maps.Collect(maps.All(u.expiry)) // a map never shrinks
	var content []byte
	for id, expiry := range u.expiry {
		content = appendRecord(content, id, expiry)
	}
	if replaceFile(u.path, content) == nil { // otherwise the old file serves as well
		u.records = len(u.expiry)
	}
}

func appendRecord(dst []byte, id valueID, expiry int64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, id[:]...), uint64(expiry))
}

// add records a locked value as used. It never evicts another one.
func (u *usedValues) add(id valueID, expiry int64) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.counts[tenantHash(id[:])] >= 3*(maxUsed-len(u.expiry)) { // a tenant leaves a quarter of the room to the others
		return errors.New("the replay cache is full")
	}
	if u.path != "" {
		if err := os.MkdirAll(filepath.Dir(u.path), 0o700); err != nil {
			return err
		}
		f, err := os.OpenFile(u.path, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(appendRecord(nil, id, expiry), int64(u.records)*recordSize)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		u.records++
	}
	u.expiry[id] = expiry
	u.counts[tenantHash(id[:])]++
	return nil
}
