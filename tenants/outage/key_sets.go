package outage

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/storage"
)

// The server of a client's or an issuer's keys may lie beyond the same broken line as the leader. So a node keeps
// the sets that it fetches for the tenants that use outage mode.

const (
	// maxKeySets limits the files of one tenant in one archive.
	maxKeySets = 256
	// refetchTime is how long the archive still stands in after an outage, since failed fetches are repeated slowly.
	refetchTime = time.Minute
	// staleKeys is how long verify.RemoteSets trusts the keys of an unreachable server by itself.
	staleKeys = time.Hour
	// keySetLife is the age at which a file is of no use under any bound.
	keySetLife = state.MaxOutageBound*time.Second + staleKeys
)

type archive struct {
	*Gate
	name string
}

// Archive returns the archive of that name. Each has its own room, so that clients cannot crowd out issuers.
func (g *Gate) Archive(name string) verify.SetArchive { return archive{g, name} }

// keySetFile returns the file for a source and its tenant's bound, which is 0 if the set is not to be kept.
func (g archive) keySetFile(s verify.Source) (path string, bound time.Duration) {
	if g.cfg.Dir == "" {
		return "", 0
	}
	tenant, name := sha256.Sum256([]byte(s.Tenant)), sha256.Sum256([]byte(s.URL+" "+s.Variant))
	path = filepath.Join(g.cfg.Dir, fmt.Sprintf("%s-%x", g.name, tenant[:idSize]), fmt.Sprintf("%x", name[:idSize]))
	return path, g.bound(g.cfg.Node.LocalView(), s.Tenant, Serve)
}

// SaveSet stores a key set that has just been fetched.
func (g archive) SaveSet(s verify.Source, document []byte) {
	if !g.cfg.Node.LocalView().UsesOutageMode() || g.cfg.Dir == "" {
		return
	}
	path, bound := g.keySetFile(s)
	_ = os.Remove(path) // whatever happens next, a withdrawn key must not come back
	if bound == 0 {
		return
	}
	now := g.cfg.Now()
	err := errors.New("the tenant has too many key sets")
	if pruneFolder(filepath.Dir(path), now.Add(-keySetLife)) < maxKeySets {
		err = errors.Join(replaceFile(path, document), os.Chtimes(path, now, now))
	}
	if err != nil {
		g.cfg.Log.Warn("cannot keep a fetched key set for an outage", "tenant", s.Tenant, "url", s.URL, "error", err)
	}
}

// LoadSet returns a stored key set during an outage, and nil at other times. The tenant's bound adds to the time for
// which an unreachable server's keys are always trusted.
func (g archive) LoadSet(s verify.Source) []byte {
	path, bound := g.keySetFile(s)
	now := g.cfg.Now()
	if bound == 0 || !g.cfg.Node.IsCutOff() && now.Sub(time.UnixMilli(g.lastEntry.Load())) > refetchTime {
		return nil
	}
	if info, err := os.Stat(path); err != nil || now.Sub(info.ModTime()) > bound+staleKeys {
		return nil
	}
	document, _ := os.ReadFile(path) // the caller reports that the keys are unavailable
	return document
}

// pruneFolder deletes the files from before a time, and returns how many are left.
func pruneFolder(dir string, before time.Time) (left int) {
	entries, _ := os.ReadDir(dir) // it may not exist yet
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || info.ModTime().After(before) || os.Remove(filepath.Join(dir, e.Name())) != nil {
			left++
		}
	}
	return left
}

func replaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return storage.WriteFile(path, content)
}
