package seal

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/keyraft/keyraft/internal/limit/fairshare"
)

var (
	// ErrBusy means that all slots are in use and the queue is full. Callers should respond with 503.
	ErrBusy = errors.New("too many passwords are being checked; try again shortly")
	// ErrPasswordHash means that a stored hash is not a supported PHC string.
	ErrPasswordHash = errors.New("the stored password hash is not a PHC string that can be used; set the password again")
	// ErrPasswordCost wraps ErrPasswordHash for a hash that would take seconds to verify.
	ErrPasswordCost = fmt.Errorf("%w: it is beyond %d iterations of PBKDF2, or %d KiB of memory, %d passes and %d lanes of argon2id", ErrPasswordHash, maxRounds, maxMemory, maxTime, maxLanes)
	// ErrPassword means that a password is empty or longer than 1024 bytes.
	ErrPassword = errors.New("the password is empty or longer than 1024 bytes; choose another")
)

// PasswordCost is the work of a new argon2id hash, which always has one lane.
type PasswordCost struct {
	MemoryKiB uint32
	Passes    uint32
}

// defaultPasswordCost is the OWASP minimum.
var defaultPasswordCost = PasswordCost{MemoryKiB: 19 << 10, Passes: 2}

// Sizes in bytes.
const (
	saltSize    = 16
	hashSize    = 32
	maxPassword = 1024
)

// Limits for imported argon2id hashes, so that a stored hash cannot exhaust a node's memory or CPU.
const (
	maxMemory = 64 << 10 // KiB
	maxTime   = 10
	maxLanes  = 4
)

// After a hash has waited for hashQueueTime, its tenant's queue is cut to safeHashQueue (ADR 40).
const (
	hashQueueTime = 2 * time.Second
	safeHashQueue = 128
)

// Passwords hashes and verifies passwords with argon2id (RFC 9106). By default a hash takes about 40 ms and
// 19 MiB, so it limits concurrent hashes and shares that capacity fairly among tenants. It is safe for
// concurrent use.
type Passwords struct {
	queue  *fairshare.Queue
	params phc    // of new hashes, without salt and hash
	prefix string // of new hashes
}

// NewPasswords returns a pool for hashing passwords. slots limits the concurrent hashes per tenant; the limit
// for all tenants together is twice that. queue limits the number of waiting callers. The zero cost stands
// for 19 MiB and two passes; only tests should pass another.
func NewPasswords(slots, queue int, cost PasswordCost) (*Passwords, error) {
	if slots < 1 || queue < 0 {
		return nil, fmt.Errorf("%d password slots with a queue of %d: at least one slot and no negative queue", slots, queue)
	}
	cost = cmp.Or(cost, defaultPasswordCost)
	params := phc{memory: cost.MemoryKiB, time: cost.Passes, lanes: 1}
	p := &Passwords{queue: fairshare.New(slots, queue).LimitWait(hashQueueTime, safeHashQueue), params: params, prefix: params.prefix()}
	if CheckPasswordHash(p.NewDummyHash()) != nil {
		return nil, fmt.Errorf("a password hash with %d KiB and %d passes could not be verified", cost.MemoryKiB, cost.Passes)
	}
	return p, nil
}

// Load returns the number of hashes in progress or queued, and the total number refused.
func (p *Passwords) Load() (queued int, refused uint64) { return p.queue.Load() }

// Hash hashes a password and returns the PHC string to store. The number of concurrent hashes is limited, so
// Hash waits for its turn until ctx is done. It returns ErrBusy if too many calls are waiting.
func (p *Passwords) Hash(ctx context.Context, tenant, password string) (string, error) {
	if password == "" || len(password) > maxPassword {
		return "", ErrPassword
	}
	done, err := p.acquireSlot(ctx, tenant, p.params.work())
	if err != nil {
		return "", err
	}
	defer done()
	return p.newHash(password), nil
}

func (p *Passwords) newHash(password string) string {
	h := p.params
	h.salt = make([]byte, saltSize)
	rand.Read(h.salt) // never fails: crypto/rand ends the process instead
	h.hash = h.deriveKey(password, hashSize)
	return h.String()
}

// NewDummyHash returns a hash that no known password matches. Verifying a password against it costs as much as
// against a result of Hash. Making it costs nothing, because its bytes are random.
func (p *Passwords) NewDummyHash() string {
	h := p.params
	h.salt = make([]byte, saltSize)
	h.hash = make([]byte, hashSize)
	rand.Read(h.salt) // never fails: crypto/rand ends the process instead
	rand.Read(h.hash)
	return h.String()
}

// Verify reports whether password matches the stored hash. If it matches but the hash is outdated, fresh is a
// new hash to store. Concurrent checks are limited, so Verify may wait until ctx is done. It returns ErrBusy
// if too many checks are waiting, and ErrPasswordHash if stored is invalid.
func (p *Passwords) Verify(ctx context.Context, tenant, stored, password string) (right bool, fresh string, err error) {
	hash, err := parsePasswordHash(stored)
	if err != nil {
		return false, "", err
	}
	if len(password) > maxPassword {
		return false, "", nil // Hash never accepts such a long password
	}
	outdated := p.NeedsRehash(stored)
	work := hash.work()
	if outdated {
		work += p.params.work()
	}
	done, err := p.acquireSlot(ctx, tenant, work)
	if err != nil {
		return false, "", err
	}
	defer done()
	if outdated {
		fresh = p.newHash(password) // even for a wrong password, or a quick answer would reveal that the user exists
	}
	if right, err = hash.matches(password); !right {
		return false, "", err
	}
	return true, fresh, nil
}

// NeedsRehash reports whether a stored hash uses another algorithm or other parameters than new hashes. Such
// imported hashes are replaced at the user's next login.
func (p *Passwords) NeedsRehash(stored string) bool {
	return stored != "" && !strings.HasPrefix(stored, p.prefix)
}

// passwordHash is a parsed hash of any supported algorithm.
type passwordHash interface {
	matches(password string) (bool, error)
	// work estimates the cost of matches, so that tenants can get fair shares of hashing time. The unit is
	// about a microsecond: one argon2id pass over 1 KiB, or one PBKDF2 iteration.
	work() uint64
}

func parsePasswordHash(stored string) (passwordHash, error) {
	if strings.HasPrefix(stored, "$argon2id$") {
		return parsePHC(stored)
	}
	return parseLegacyHash(stored)
}

// acquireSlot waits until the tenant may compute a password hash; concurrent hashes are limited. cost is the
// relative cost of the hash. The caller must call done afterwards. It returns ErrBusy if the queue is full.
func (p *Passwords) acquireSlot(ctx context.Context, tenant string, cost uint64) (done func(), err error) {
	done, err = p.queue.AcquireSlotFor(ctx, tenant, fairshare.CallerOf(ctx), cost)
	if errors.Is(err, fairshare.ErrFull) {
		return nil, ErrBusy
	}
	if err != nil {
		return nil, fmt.Errorf("wait for a password slot: %w", err)
	}
	return done, nil
}

// phc is a parsed password hash in the PHC format $argon2id$v=19$m=…,t=…,p=…$salt$hash. Memory is in KiB.
type phc struct {
	memory, time uint32
	lanes        uint8
	salt, hash   []byte
}

func (h *phc) deriveKey(password string, size uint32) []byte {
	return argon2.IDKey([]byte(password), h.salt, h.time, h.memory, h.lanes, size)
}

func (h *phc) matches(password string) (bool, error) {
	return subtle.ConstantTimeCompare(h.deriveKey(password, uint32(len(h.hash))), h.hash) == 1, nil
}

func (h *phc) work() uint64 { return uint64(h.memory) * uint64(h.time) }

// prefix returns the part of the PHC string before the salt.
func (h *phc) prefix() string {
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$", argon2.Version, h.memory, h.time, h.lanes)
}

// String returns the hash as a PHC string.
func (h *phc) String() string {
	b := base64.RawStdEncoding
	return h.prefix() + b.EncodeToString(h.salt) + "$" + b.EncodeToString(h.hash)
}

// parsePHC parses an argon2id PHC string and checks its parameters against the limits.
func parsePHC(s string) (*phc, error) {
	if len(s) > 256 {
		return nil, ErrPasswordHash
	}
	part := strings.Split(s, "$")
	if len(part) != 6 || !strings.HasPrefix(s, "$argon2id$v=19$") {
		return nil, ErrPasswordHash
	}
	param := strings.Split(part[3], ",")
	if len(param) != 3 {
		return nil, ErrPasswordHash
	}

	m, okM := parseParam(param[0], "m=", 8, maxMemory)
	t, okT := parseParam(param[1], "t=", 1, maxTime)
	l, okL := parseParam(param[2], "p=", 1, maxLanes)
	salt, okS := rawBase64(part[4], 8, 64)
	hash, okH := rawBase64(part[5], 16, 64)

	if m > maxMemory || t > maxTime || l > maxLanes {
		return nil, ErrPasswordCost
	}
	if !okM || !okT || !okL || m < 8*l { // RFC 9106 §3.1: 8 KiB a lane
		return nil, ErrPasswordHash
	}
	if !okS || !okH {
		return nil, ErrPasswordHash
	}
	return &phc{memory: m, time: t, lanes: uint8(l), salt: salt, hash: hash}, nil
}

// parseParam parses one password hash parameter, such as "m=65536" for the name "m=". ok is true if the
// number is between low and high. A number outside that range is still returned; malformed text gives 0.
func parseParam(s, name string, low, high uint32) (n uint32, ok bool) {
	digits, ok := strings.CutPrefix(s, name)
	if !ok {
		return 0, false
	}
	value, err := strconv.ParseUint(digits, 10, 32)
	if errors.Is(err, strconv.ErrRange) {
		return math.MaxUint32, false
	}
	if err != nil || strconv.FormatUint(value, 10) != digits {
		return 0, false
	}
	n = uint32(value)
	return n, n >= low && n <= high
}

func rawBase64(s string, low, high int) ([]byte, bool) {
	if strings.ContainsAny(s, "\r\n") { // the decoder would skip them
		return nil, false
	}
	b, err := base64.RawStdEncoding.Strict().DecodeString(s)
	return b, err == nil && len(b) >= low && len(b) <= high
}
