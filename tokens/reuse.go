package tokens

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// maxReusableBytes limits the memory of Reusable. It is enough for about 80,000 tokens with ES256.
	maxReusableBytes = 64 << 20
	// reusableOverhead is about how many bytes an entry takes beside its token.
	reusableOverhead = 300
)

// Reusable keeps access tokens in this node's memory, to hand them out again in place of equal new ones (ADR 39).
// It is safe for concurrent use.
type Reusable struct {
	minter *Minter
	shared *ClusterKeys
	reused atomic.Uint64

	mu   sync.Mutex // held while adding a token
	kept bounded.Map[[sha256.Size]byte, *keptToken]
}

// keptToken is a token with the claims in which it differs from an equal one. It is immutable.
type keptToken struct {
	text, id          string
	issuedAt, expires int64
	head              uint64
}

// NewReusable returns an empty store for the tokens of o and of its minter.
func NewReusable(o *Opaque) *Reusable {
	r := &Reusable{minter: o.minter, shared: o.shared}
	r.kept.Max = maxReusableBytes
	r.kept.Weigh = func(_ [sha256.Size]byte, t *keptToken) int { return reusableOverhead + len(t.text) }
	r.kept.Lifetime = func(t *keptToken) time.Duration { return keepFor((t.expires - t.issuedAt) / 2) }
	return r
}

// Count returns how often a token was handed out again.
func (r *Reusable) Count() uint64 { return r.reused.Load() }

// Granted describes the access token that a request was granted.
type Granted struct {
	// View must hold every revocation that was acknowledged before the request began.
	View      *state.View
	Tenant    *state.Tenant
	Client    *state.Client
	Claims    *Claims
	IsOpaque  bool
	Recipient verify.EncryptionKey // zero unless the token is encrypted
}

// FindOrMint returns an earlier token that equals g, or else the result of mint, which must create it from
// g.Claims. expires is the token's end in Unix seconds.
func (r *Reusable) FindOrMint(ctx context.Context, g *Granted, mint func() ([]byte, error)) (token string, expires int64, err error) {
	key, kid, err := r.identify(ctx, g)
	if err != nil {
		return "", 0, err
	}
	if t := r.find(key, kid, g); t != nil {
		return t.text, t.expires, nil
	}
	c := g.Claims
	c.IssuedID = cmp.Or(c.IssuedID, new(string))
	minted, err := mint()
	if err != nil {
		return "", 0, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.find(key, kid, g) // concurrent first requests agree on one token
	if t == nil {
		t = &keptToken{text: string(minted), id: *c.IssuedID, issuedAt: c.IssuedAt, expires: c.Expires, head: g.View.Head()}
		r.kept.Store(key, t)
	}
	*c.IssuedID = t.id
	return t.text, t.expires, nil
}

// find returns the token under key if it is not revoked and has more than half of its life left, or nil.
func (r *Reusable) find(key [sha256.Size]byte, kid string, g *Granted) *keptToken {
	t, ok := r.kept.Load(key)
	c := g.Claims
	if !ok || t.expires > c.Expires { // the workload's JWT of this request may end sooner than the earlier one
		return nil
	}
	left := t.expires - max(c.IssuedAt, g.View.Clock()/1000) - 1 // the current second may be almost over
	if 2*left < t.expires-t.issuedAt {
		return nil
	}
	claims := verify.Claims{
		KeyID: kid, JTI: t.id, Grant: cmp.Or(c.Grant, t.id), IssuedAt: t.issuedAt, Head: t.head, Subject: c.Subject, ClientID: c.ClientID,
		Application: c.Application, Root: c.Root, RootClient: c.RootClient, DerivedFrom: c.DerivedFrom,
	}
	if IsRevoked(g.View, c.Tenant, &claims) {
		return nil
	}
	r.reused.Add(1)
	return t
}

// identify hashes all that makes up the token except its ID and times: its claims, its keys, and the versions of
// its client, its tenant and the cluster's history. kid is the key that would sign it, if any.
func (r *Reusable) identify(ctx context.Context, g *Granted) (key [sha256.Size]byte, kid string, err error) {
	c, v := *g.Claims, g.View
	set, err := r.minter.keys.keySetOf(v, c.Tenant)
	if err != nil {
		return key, "", err
	}

	c.IssuedAt = 0
	c.Expires = 0
	if strings.Contains(c.Scope, " ") { // the order means nothing (RFC 6749 §3.3)
		c.Scope = strings.Join(slices.Sorted(strings.FieldsSeq(c.Scope)), " ")
	}
	if !slices.IsSorted(c.Audience) {
		c.Audience = slices.Sorted(slices.Values(c.Audience))
	}

	buf := r.minter.pool.Get().(*[]byte)
	defer r.minter.pool.Put(buf)
	b := r.minter.appendStamped((*buf)[:0], set.issuerFor(v, c.Tenant), stamp{epoch: v.Epoch()}, &c)
	b = appendString(b, c.Tenant)
	b = binary.AppendUvarint(b, g.Tenant.GetGeneration())
	b = binary.AppendUvarint(b, g.Client.GetGeneration())

	if g.IsOpaque {
		for _, name := range [...]string{KeyHash, KeyTag} {
			_, version, err := r.shared.NewestKeyAndVersion(v, name)
			if err != nil {
				return key, "", err
			}
			b = binary.AppendUvarint(b, uint64(version))
		}
	} else {
		signer, err := r.minter.keys.ensureSigner(ctx, set, c.Tenant, cmp.Or(c.Alg, state.DefaultAlg))
		if err != nil {
			return key, "", err
		}
		kid = signer.id
		b = appendString(b, kid)
	}

	if g.Recipient.Public != nil {
		der, err := x509.MarshalPKIXPublicKey(g.Recipient.Public)
		if err != nil {
			return key, "", err
		}
		b = append(appendString(b, g.Recipient.ID), der...)
	}

	*buf = b
	return sha256.Sum256(b), kid, nil
}
