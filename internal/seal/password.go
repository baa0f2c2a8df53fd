package seal

import (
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

	"github.com/keyraft/keyraft/internal/fairshare"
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

// Parameters of new hashes: the OWASP minimum of 19 MiB, two passes and one lane.
const (
	hashMemory  = 19 << 10 // KiB
	hashTime    = 2
	hashLanes   = 1
	hashKind    = "$argon2id$v=19$m=19456,t=2,p=1$" // prefix of new hashes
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

// After a hash has waited for hashQueueTime, its tenant's queue is cut to safeHashQueue (ADR 79).
const (
	hashQueueTime = 2 * time.Second
	safeHashQueue = 128
)

// Passwords hashes and verifies passwords with argon2id (RFC 9106). Each hash takes about 40 ms and 19 MiB,
// so it limits concurrent hashes and shares that capacity fairly among tenants. It is safe for concurrent
// use.
type Passwords struct{ queue *fairshare.Queue }

// NewPasswords returns a pool for hashing passwords. slots limits the concurrent hashes per tenant; the limit
// for all tenants together is twice that. queue limits the number of waiting callers.
func NewPasswords(slots, queue int) (*Passwords, error) {
	if slots < 1 || queue < 0 {
		return nil, fmt.Errorf("%d password slots with a queue of %d: at least one slot and no negative queue", slots, queue)
	}
	return &Passwords{fairshare.New(slots, queue).LimitWait(hashQueueTime, safeHashQueue)}, nil
}

// Load returns the number of hashes in progress or queued, and the total number refused.
func (p *Passwords) Load() (queued int, refused uint64) { return p.queue.Load() }

// Hash hashes a password and returns the PHC string to store. The number of concurrent hashes is limited, so
// Hash waits for its turn until ctx is done. It returns ErrBusy if too many calls are waiting.
func (p *Passwords) Hash(ctx context.Context, tenant, password string) (string, error) {
	if password == "" || len(password) > maxPassword {
		return "", ErrPassword
	}
	done, err := p.acquireSlot(ctx, tenant, newHashCost)
	if err != nil {
		return "", err
	}
	defer done()
	return newHash(password), nil
}

func newHash(password string) string {
	h := phc{memory: hashMemory, time: hashTime, lanes: hashLanes, salt: make([]byte, saltSize)}
	rand.Read(h.salt) // never fails: crypto/rand ends the process instead
	h.hash = h.deriveKey(password, hashSize)
	return h.String()
}

// NewDummyHash returns a hash that no known password matches. Verifying a password against it costs as much as
// against a result of Hash. Making it costs nothing, because its bytes are random.
func NewDummyHash() string {
	h := phc{memory: hashMemory, time: hashTime, lanes: hashLanes, salt: make([]byte, saltSize), hash: make([]byte, hashSize)}
	rand.Read(h.salt) // never fails: crypto/rand ends the process instead
	rand.Read(h.hash)
	return h.String()
}

// Verify reports whether password matches the stored hash. If it matches but the hash is outdated, fresh is a
// new hash to store. Concurrent checks are limited, so Verify may wait until ctx is done. It returns ErrBusy
// if too many checks are waiting, and ErrPasswordHash if stored is invalid.
func (p *Passwords) Verify(ctx context.Context, tenant, stored, password string) (right bool, fresh string, err error) {
	verify, cost, err := verifierOf(stored)
	if err != nil {
		return false, "", err
	}
	if len(password) > maxPassword {
		return false, "", nil // Hash never accepts such a long password
	}
	done, err := p.acquireSlot(ctx, tenant, cost)
	if err != nil {
		return false, "", err
	}
	defer done()
	return verify(password)
}

// verifier reports whether a password matches a stored hash. If it matches and that hash is outdated, fresh
// is a new hash of the password to store instead.
type verifier func(password string) (right bool, fresh string, err error)

// newHashCost estimates the work of creating a new password hash, so that tenants can get fair shares of
// hashing time. The unit is about a microsecond: one argon2id pass over 1 KiB, or one PBKDF2 iteration.
const newHashCost = hashMemory * hashTime

// verifierOf parses a stored password hash and returns a function that checks a password against it. cost
// estimates the work of one check, roughly in microseconds.
func verifierOf(stored string) (verify verifier, cost uint64, err error) {
	if !strings.HasPrefix(stored, "$argon2id$") {
		h, err := parseLegacyHash(stored)
		if err != nil {
			return nil, 0, err
		}
		return h.verify, newHashCost + uint64(h.rounds), nil
	}
	h, err := parsePHC(stored)
	if err != nil {
		return nil, 0, err
	}
	cost = uint64(h.memory) * uint64(h.time)
	if NeedsRehash(stored) {
		return h.verifyAndRehash, newHashCost + cost, nil
	}
	return h.verify, cost, nil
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

func (h *phc) verify(password string) (right bool, _ string, _ error) {
	return subtle.ConstantTimeCompare(h.deriveKey(password, uint32(len(h.hash))), h.hash) == 1, "", nil
}

// verifyAndRehash checks the password against an imported argon2id hash. If it is correct, it returns a new
// hash with the current parameters.
func (h *phc) verifyAndRehash(password string) (right bool, fresh string, err error) {
	made := newHash(password)
	if right, _, err = h.verify(password); !right {
		return false, "", err
	}
	return true, made, nil
}

// String returns the hash as a PHC string.
func (h *phc) String() string {
	b := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version,
		h.memory, h.time, h.lanes, b.EncodeToString(h.salt), b.EncodeToString(h.hash))
}

// parsePHC parses an argon2id PHC string and checks its parameters against the limits.
func parsePHC(s string) (*phc, error) {
	if len(s) > 256 {
		return nil, ErrPasswordHash
	}
	part := strings.Split(s, "$")
	if len(part) != 6 || part[0] != "" || part[1] != "argon2id" || part[2] != "v=19" {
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
	if !okM || !okT || !okL || !okS || !okH || m < 8*l { // RFC 9106 §3.1: 8 KiB a lane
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
