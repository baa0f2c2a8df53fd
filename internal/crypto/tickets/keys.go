// Package tickets lets a TLS client resume its session at any node of a cluster (RFC 8446 §2.2, RFC 5077,
// ADR 22).
//
// Each node encrypts session tickets with a key of its own, replaces that key every hour, and gives its keys to
// the other nodes. The keys exist only in memory: a key in the Raft log would stay in snapshots and backups, and
// would decrypt recorded TLS 1.2 traffic for ever.
package tickets

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Topic is the topic on which nodes exchange their keys.
	Topic = "keyraft.tickets"
	// RotateEvery is how long a node encrypts tickets with one key.
	RotateEvery = time.Hour
	// SessionLifetime is how long after its full handshake a session can be resumed.
	SessionLifetime = time.Hour

	keyLifetime     = RotateEvery + SessionLifetime
	maxKeysOfNode   = 4 // a node has two keys, and three for a moment
	checkEvery      = time.Second
	longestPause    = time.Minute // between two exchanges
	exchangeTimeout = 2 * time.Second
)

// Nodes is the part of a cluster node that a Keyring uses. Ask must encrypt the message and must reach only
// the named node.
type Nodes interface {
	ID() string
	NodeIDs() []string
	Ask(ctx context.Context, id, topic string, body []byte) ([]byte, error)
}

// keyID starts each ticket and names its key.
type keyID [8]byte

// key is a ticket key. It is immutable.
type key struct {
	id      keyID
	secret  [32]byte
	aead    cipher.AEAD
	expires time.Time
}

func newKey(id keyID, secret [32]byte, lifetime time.Duration) *key {
	block, _ := aes.NewCipher(secret[:])           // fails only for another key size
	aead, _ := cipher.NewGCMWithRandomNonce(block) // fails only for another cipher
	return &key{id: id, secret: secret, aead: aead, expires: time.Now().Add(lifetime)}
}

func generateKey() *key {
	var id keyID
	var secret [32]byte
	_, _ = rand.Read(id[:]) // never fails (crypto/rand)
	_, _ = rand.Read(secret[:])
	return newKey(id, secret, keyLifetime)
}

// Keyring holds the ticket keys of all nodes. It is safe for concurrent use, and handshakes take no lock.
type Keyring struct {
	current atomic.Pointer[key]            // encrypts new tickets
	byID    atomic.Pointer[map[keyID]*key] // decrypts tickets
	counts  counters

	mu     sync.Mutex
	own    []*key
	others map[string][]*key // by node ID
	nodes  Nodes             // nil before Run
	told   map[string]bool   // the nodes that were sent this node's keys
}

// NewKeyring returns a Keyring with one key. Run shares and rotates the keys.
func NewKeyring() *Keyring {
	r := &Keyring{others: map[string][]*key{}, told: map[string]bool{}}
	r.replaceAllKeys()
	return r
}

// change runs edit with the lock held. It then drops the expired keys, and lets handshakes use the result.
func (r *Keyring) change(edit func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	edit()
	now := time.Now()
	byID := map[keyID]*key{}
	keepLive := func(keys []*key) []*key {
		keys = slices.DeleteFunc(keys, func(k *key) bool { return !now.Before(k.expires) })
		for _, k := range keys {
			byID[k.id] = k
		}
		return keys
	}
	for id, keys := range r.others {
		r.others[id] = keepLive(keys)
	}
	maps.DeleteFunc(r.others, func(_ string, keys []*key) bool { return len(keys) == 0 })
	r.own = keepLive(r.own)
	r.byID.Store(&byID)
}

// replaceAllKeys forgets the keys of all nodes, and encrypts with a new key from now on.
func (r *Keyring) replaceAllKeys() {
	fresh := generateKey()
	r.change(func() {
		r.own = []*key{fresh}
		clear(r.others)
		clear(r.told)
	})
	r.current.Store(fresh)
}

// Run rotates this node's key and exchanges keys with the other nodes, until ctx is done. It needs no leader.
// A node that is down or cut off only causes full handshakes. Call Run once.
func (r *Keyring) Run(ctx context.Context, nodes Nodes) {
	r.change(func() { r.nodes = nodes })

	var members []string
	var pause time.Duration
	var due time.Time // of the next exchange
	for {
		oldMembers := members
		recipients := r.listTold() // a node may join and be removed between two checks
		members = nodes.NodeIDs()
		if slices.ContainsFunc(slices.Concat(oldMembers, recipients), func(id string) bool { return !slices.Contains(members, id) }) {
			r.replaceAllKeys() // the removed node knows all of them
		}

		next := r.current.Load()
		rotates := time.Until(next.expires) <= SessionLifetime
		r.change(func() {
			if rotates {
				next = generateKey()
				r.own = append(r.own, next)
			}
		})

		if rotates || !slices.Equal(oldMembers, members) {
			pause = 0
		}
		// Exchanges are frequent after a change. That repairs a message that was lost or overtaken.
		if pause == 0 || !time.Now().Before(due) {
			r.exchangeKeys(ctx, nodes, members)
			pause = min(max(2*pause, checkEvery), longestPause)
			due = time.Now().Add(pause)
		}
		r.current.Store(next) // only now, so that no ticket reaches a node before its key

		select {
		case <-ctx.Done():
			return
		case <-time.After(checkEvery):
		}
	}
}

func (r *Keyring) listTold() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.told))
}

// exchangeKeys sends this node's keys to each other member, and stores the keys in the answer.
func (r *Keyring) exchangeKeys(ctx context.Context, nodes Nodes, members []string) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range members {
		if id == nodes.ID() {
			continue
		}
		wg.Go(func() {
			answer, err := nodes.Ask(ctx, id, Topic, r.encodeOwnKeys(id))
			if err != nil || r.storeKeys(id, answer) != nil {
				r.counts.failedExchanges.Add(1)
			}
		})
	}
	wg.Wait()
}

// HandleExchange stores the keys that the node `from` has sent, and returns this node's keys. It is the handler
// of Topic. The caller must have authenticated the node. HandleExchange fails before Run has started, and if this
// node does not know the sender as a member.
func (r *Keyring) HandleExchange(_ context.Context, from string, body []byte) ([]byte, error) {
	// A connection does not prove membership. A node that may be outdated accepts unknown peers, and the connection
	// of a removed node stays open for a moment.
	if !r.isMember(from) {
		return nil, errors.New("this node does not know the sender as a member of the cluster")
	}
	if err := r.storeKeys(from, body); err != nil {
		return nil, err
	}
	return r.encodeOwnKeys(from), nil
}

func (r *Keyring) isMember(id string) bool {
	r.mu.Lock()
	nodes := r.nodes
	r.mu.Unlock()
	return nodes != nil && slices.Contains(nodes.NodeIDs(), id)
}

// sentKey is a key in a message between nodes.
type sentKey struct {
	ID     []byte `json:"id"`
	Secret []byte `json:"secret"`
	// LeftMillis is the rest of the key's lifetime. A point in time would let a wrong clock keep the key.
	LeftMillis int64 `json:"left_ms"`
}

// encodeOwnKeys returns the message for the node `to`, and notes who has received the keys.
func (r *Keyring) encodeOwnKeys(to string) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told[to] = true
	var sent []sentKey
	for _, k := range r.own {
		sent = append(sent, sentKey{k.id[:], k.secret[:], time.Until(k.expires).Milliseconds()})
	}
	body, _ := json.Marshal(sent) // bytes and numbers always encode
	return body
}

// errMalformed does not quote the message, which holds secrets.
var errMalformed = errors.New("the list of ticket keys is malformed")

// storeKeys replaces the keys of one node with those in its message.
func (r *Keyring) storeKeys(node string, body []byte) error {
	var sent []sentKey
	if json.Unmarshal(body, &sent) != nil || len(sent) > maxKeysOfNode {
		return errMalformed
	}
	var keys []*key
	for _, s := range sent {
		if len(s.ID) != len(keyID{}) || len(s.Secret) != len(key{}.secret) {
			return errMalformed
		}
		left := time.Duration(min(max(s.LeftMillis, 0), keyLifetime.Milliseconds())) * time.Millisecond
		keys = append(keys, newKey(keyID(s.ID), [32]byte(s.Secret), left))
	}
	r.change(func() { r.others[node] = keys })
	return nil
}
