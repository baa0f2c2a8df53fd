package core

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// processSuffix turns the name of the cache file into that of the process file.
const processSuffix = ".process"

var errFileInUse = errors.New("another gateway process uses this cache file; give each process its own")

// processID is the name of this process's record in the cluster; see wire.HeaderStart.
type processID struct {
	ID    string `json:"id"`
	Start uint64 `json:"start"`
}

// processFile is what a process leaves to the next one that uses its cache file.
type processFile struct {
	processID
	File uint64 `json:"file"` // see lockFile
	Host string `json:"host"` // the image of a disk keeps its file numbers
	// Resumable means that the cluster has a fail-open record of this ID, and that the cache file holds every
	// event whose receipt did not wait for it. The next process may then accept tokens before it reaches a node.
	Resumable bool `json:"resumable"`
	// Head is an event number that the cache file has reached. A file below it is an older copy.
	Head uint64 `json:"head"`
	// These times say the same as Resumable of a fail-closed record, for the tenants in outage mode.
	outageTimes
}

// canResume reports whether the next process may accept any token before it reaches a node.
func (f *processFile) canResume() bool { return f.Resumable || f.FreshAt != 0 }

// process keeps the ID under which the cluster knows this gateway. A restart takes over the record of its
// predecessor, so that a crash leaves nothing behind for receipts to wait for. That is safe only if the predecessor
// is dead, so the file is locked while the gateway runs, and a copy of it is ignored.
type process struct {
	current atomic.Pointer[processID]

	mu     sync.Mutex
	path   string   // "" without a cache file
	file   *os.File // nil unless it is locked
	number uint64   // of file
	host   string
	stored processFile // as last read or written
}

// peek reads the process file without keeping its lock. It returns only errFileInUse, because the cache file
// reports a folder that cannot be written.
func (p *process) peek(cacheFile string) error {
	p.path = cacheFile + processSuffix
	defer p.unlock()
	var err error
	if p.stored, err = p.lock(); errors.Is(err, errFileInUse) {
		p.path = ""
		return err
	}
	return nil
}

// lock opens and locks the file. It returns the content, which is empty for a new, torn or copied file.
func (p *process) lock() (content processFile, err error) {
	f, err := os.OpenFile(p.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return content, err
	}
	if p.number, err = lockFile(f); err != nil {
		return content, errors.Join(err, f.Close())
	}
	p.file = f
	p.host, _ = os.Hostname()
	intact := json.NewDecoder(io.LimitReader(f, 1024)).Decode(&content) == nil
	original := content.File == p.number && content.Host == p.host
	if !intact || !original || len(content.ID) < wire.MinProcessID {
		return processFile{}, nil
	}
	return content, nil
}

func (p *process) unlock() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.file != nil {
		unlockFile(p.file)
		p.file = nil
	}
}

// write stores the ID durably. It fails if another process has used the file since this one last saw it. The
// caller must hold mu.
func (p *process) write(next processFile) error {
	if p.path == "" {
		p.stored.processID = next.processID
		return nil
	}

	if p.file == nil {
		content, err := p.lock()
		if err != nil {
			return err
		}
		if content != p.stored && content.ID != "" {
			unlockFile(p.file)
			p.file = nil
			return errFileInUse
		}
	}

	next.File = p.number
	next.Host = p.host
	text, err := json.Marshal(next)
	if err != nil {
		return err
	}

	// The head and the times may be late, so they need no fsync.
	onlyHead := p.stored.processID == next.processID && p.stored.Resumable == next.Resumable && p.stored.canResume() == next.canResume()
	p.stored.Resumable = p.stored.Resumable || next.Resumable // a write that fails may still reach the disk
	p.stored.FreshAt = cmp.Or(p.stored.FreshAt, next.FreshAt)
	if _, err := p.file.WriteAt(fmt.Appendf(nil, "%-511s\n", text), 0); err != nil {
		return err
	}
	if !onlyHead {
		if err := p.file.Sync(); err != nil {
			return err
		}
	}
	p.stored = next
	return nil
}

// begin counts a new start. The process gets a new ID if renew is true, or if the start cannot be stored.
func (p *process) begin(renew, resumable bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := processID{p.stored.ID, p.stored.Start + 1 + mathrand.Uint64N(1<<20)} // two clones of a machine must differ
	if renew || next.ID == "" {
		next = processID{rand.Text(), 1}
	}
	content := processFile{processID: next, Head: p.stored.Head}
	if resumable {
		content.Resumable = p.stored.Resumable
		content.outageTimes = p.stored.outageTimes
	}
	err := p.write(content)
	if err != nil {
		next = processID{rand.Text(), 1}
	}
	p.current.Store(&next)
	return err
}

// allowResume marks the file as resumable from the saved event number head, if id is still the current start.
func (p *process) allowResume(id *processID, head uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != p.current.Load() {
		return nil
	}
	return p.write(processFile{processID: *id, Resumable: true, Head: head})
}

// noteLease is allowResume for a fail-closed process. Zero times forbid resuming.
func (p *process) noteLease(id *processID, head uint64, times outageTimes) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id == nil || id != p.current.Load() || *id != p.stored.processID || times == p.stored.outageTimes {
		return nil
	}
	return p.write(processFile{processID: *id, Head: cmp.Or(head, p.stored.Head), outageTimes: times})
}

// suspend forbids resuming until a later poll has been answered. The start keeps its number, but gets a new pointer,
// by which markFresh and allowResume know the polls and saves that are already under way.
func (p *process) suspend() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id := p.current.Load(); id != nil {
		p.current.Store(new(*id))
	}
	if !p.stored.canResume() {
		return nil
	}
	return p.write(processFile{processID: p.stored.processID, Head: p.stored.Head})
}

func (p *process) isResumable() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stored.canResume()
}

// end closes the current start and returns its ID. It fails if a restart could still accept tokens under that ID,
// which must then not be signed off.
func (p *process) end(renew bool) (*processID, error) {
	ended := p.current.Load()
	if err := p.begin(renew, false); err != nil && p.isResumable() {
		return nil, fmt.Errorf("write the process file: %w", err)
	}
	return ended, nil
}
