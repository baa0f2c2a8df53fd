package fsm

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

// HeadMargin is how far event sequence numbers jump ahead when a backup is restored. It is added to the
// highest number that any node or gateway has reported, so that no number is used twice (I5).
const HeadMargin = 1 << 32

// RestorePlan holds the parameters with which RewriteBackup merges the running cluster's identity and
// revocations into a backup before that backup is restored (R15).
type RestorePlan struct {
	Now     *state.View // the state that is replaced
	Head    uint64      // the highest head that any node or gateway reported
	Index   uint64      // an unused index after the end of the log
	Clock   int64       // milliseconds
	Foreign bool        // accept a backup of another cluster
	// KeepRefresh keeps the backup's offline_access refresh tokens valid, although some may have been used
	// since.
	KeepRefresh bool
	// SealCheck, if set, checks that this cluster's sealing keys can open the backup's sealed values.
	SealCheck func(value []byte) error
	// Reseal seals one of this cluster's keys under a new version, so that it can coexist with the keys of a
	// foreign backup. It is required with Foreign.
	Reseal func(k *state.ClusterKey, version uint32) (*state.ClusterKey, error)
	// OtherIssuer, if set, is called if the backup has another issuer than the running cluster.
	OtherIssuer func(ofBackup, ofCluster string)
}

// ErrForeign means that a backup belongs to another cluster.
var ErrForeign = errors.New("the backup belongs to another cluster")

// RewriteBackup verifies the backup in r and converts it to a snapshot that the running cluster can restore.
// It writes the snapshot to w and returns the size in bytes. The snapshot keeps this cluster's ID, nodes,
// internal keys, revocations and used one-time values. It revokes tokens issued after the backup and drops
// all join tokens. dir is a temporary folder, which is removed afterwards.
func RewriteBackup(r io.Reader, w io.Writer, dir string, o storage.Options, p RestorePlan) (int64, error) {
	in, err := newReader(r)
	if err != nil {
		return 0, err
	}
	cluster, _ := p.Now.Cluster()
	if in.Header.Cluster != cluster.GetId() && !p.Foreign {
		return 0, fmt.Errorf("%w: it says %q, this is %q; restore it with --foreign (?foreign=true) if that is meant", ErrForeign, in.Header.Cluster, cluster.GetId())
	}
	if err := checkBackupLevel(in.Header.FeatureLevel, p.Now.Counters().Level); err != nil {
		return 0, err
	}
	path := filepath.Join(dir, "scratch")
	db, backup, err := buildStore(path, o, in)
	if err != nil {
		return 0, errors.Join(fmt.Errorf("read the backup: %w", err), remove(dir, o))
	}
	size, err := rewriteState(w, db, backup, in.Header, p)
	return size, errors.Join(err, db.CloseDirty(), remove(dir, o))
}

// checkBackupLevel refuses a backup that some member may not understand. During an upgrade, the leader may
// understand a backup that its older followers could never install.
func checkBackupLevel(backup, cluster uint64) error {
	switch {
	case backup > command.Level:
		return fmt.Errorf("a newer release made the backup: it has feature level %d, this binary understands %d; upgrade every node first, or restore a backup from before the upgrade", backup, command.Level)
	case backup > cluster:
		return fmt.Errorf("the backup has feature level %d, but the cluster is still at level %d; upgrade every node first, or restore a backup from before the upgrade", backup, cluster)
	}
	return nil
}

func rewriteState(w io.Writer, db *storage.DB, backup *state.View, header Header, p RestorePlan) (int64, error) {
	s := step{Batch: state.NewBatch(backup), index: p.Index, now: max(p.Clock, backup.Clock(), p.Now.Clock())}
	defer s.Close()
	s.SetClock(s.now)
	s.SetEpoch(max(backup.Epoch(), p.Now.Epoch()) + 1)
	s.SkipTo(max(backup.Head(), p.Now.Head(), p.Head) + HeadMargin)
	if err := s.raiseLevel(uint32(p.Now.Counters().Level)); err != nil {
		return 0, err
	}
	if backed, _ := backup.Cluster(); p.SealCheck != nil {
		if err := p.SealCheck(backed.GetSealCheck()); err != nil {
			return 0, fmt.Errorf("the backup's sealed values can't be opened here: %w; add its sealing key after this cluster's own", err)
		}
	}
	if err := s.keepCluster(p); err != nil {
		return 0, err
	}
	if err := s.keepRevocations(backup, p.Now); err != nil {
		return 0, err
	}
	for _, t := range s.Tenants() {
		if err := s.keepUsedValues(p.Now, t.GetId()); err != nil {
			return 0, err
		}
		if err := s.dropRevokedAPIKeys(t.GetId(), p.Now, header); err != nil {
			return 0, err
		}
		if err := s.keepStops(p.Now, t.GetId()); err != nil {
			return 0, err
		}
		lifetime := max(backup.LongestTenantLifetime(t.GetId()), p.Now.LongestTenantLifetime(t.GetId()))
		s.restoreRevocation(&state.Event{
			Tenant: t.GetId(), Kind: "keymanager", Target: "resident",
			// Also revoke tokens from the second of the backup, because iat has no milliseconds.
			DecidedAfter: header.Head, IssuedAfter: max(header.TakenAt/1000-1, 1),
			ExpiresAt: state.RevocationExpiry(s.now/1000, lifetime),
		})
		s.keysChanged(t.GetId())
	}
	v, err := s.Commit(p.Index, p.Now.Applied().Term)
	if err != nil {
		return 0, err
	}
	rows, err := db.Snapshot()
	if err != nil {
		return 0, err
	}
	flushed := make(chan struct{})
	close(flushed) // the scratch store need not outlive this call
	out := Snapshot{Header: headerOf(v), rows: rows, db: db, flushed: flushed}
	out.Header.TakenAt = p.Clock
	defer out.Release()
	return out.WriteTo(w)
}

// keepCluster copies the running cluster's identity into a backup that is being restored: its cluster record,
// nodes, CA, gossip keys and admin tokens. It also copies the other cluster-wide keys, so that hashes made
// with them, such as those of admin tokens, stay valid.
func (s step) keepCluster(p RestorePlan) error {
	now := p.Now
	c, _ := now.Cluster()
	if backed, _ := s.Cluster(); p.OtherIssuer != nil && backed.GetIssuer() != c.GetIssuer() {
		p.OtherIssuer(backed.GetIssuer(), c.GetIssuer())
	}
	c = cloneOf(c)
	c.RestoredAt, c.RefreshKept = s.now, p.KeepRefresh
	s.PutCluster(c)
	for _, n := range s.Nodes() {
		s.DeleteNode(n.GetId())
	}
	for _, n := range now.Nodes() {
		s.PutNode(n)
	}
	for _, name := range []string{"ca", "gossip", "gateway-gossip"} {
		for _, k := range s.ClusterKeys(name) {
			s.DeleteClusterKey(name, k.GetVersion())
		}
		for _, k := range now.ClusterKeys(name) {
			s.PutClusterKey(k)
		}
	}
	for _, k := range now.AllClusterKeys() {
		switch k.GetName() {
		case "ca", "gossip", "gateway-gossip":
			continue
		}
		if p.Foreign {
			// Version numbers of two clusters collide. Renumber this cluster's keys as the newest, because
			// admin tokens are hashed with them.
			version := uint32(1)
			for _, theirs := range s.ClusterKeys(k.GetName()) {
				version = max(version, theirs.GetVersion()+1)
			}
			var err error
			if k, err = p.Reseal(k, version); err != nil {
				return fmt.Errorf("keep this cluster's key %q: %w", k.GetName(), err)
			}
		}
		s.PutClusterKey(k)
	}
	if !p.Foreign {
		s.keepKeysAndGateways(now)
	}
	s.DeleteAdminTokens()
	now.AdminTokens(func(hash [32]byte, t *state.AdminToken) {
		if t.GetTenant() == "" {
			s.PutAdminToken(hash, t)
		} else if _, ok := s.Tenant(t.GetTenant()); ok && !s.isEarlierTenant(now, t.GetTenant()) {
			s.PutTenantToken(hash, t)
		}
	})
	s.DeleteJoinTokens()
	s.DeleteInitialAccessTokens() // the backup's use counts are out of date
	return nil
}

// keepKeysAndGateways replaces a backup's signing keys and gateways with those in `now`, the state before the
// restore. Otherwise the restore could reactivate a leaked key or a deleted gateway credential. Valid tokens
// keep working, because a key is deleted only after its tokens have expired.
func (s step) keepKeysAndGateways(now *state.View) {
	for _, t := range s.Tenants() {
		if _, ok := now.Tenant(t.GetId()); !ok {
			continue
		}
		for _, k := range s.SigningKeys(t.GetId()) {
			s.DeleteSigningKey(k.GetTenant(), k.GetId())
		}
		for _, k := range now.SigningKeys(t.GetId()) {
			s.PutSigningKey(k)
		}
	}
	for _, g := range s.Gateways() {
		s.DeleteGateway(g)
	}
	for _, g := range now.Gateways() {
		kept := cloneOf(g)
		kept.Tenants = slices.DeleteFunc(kept.GetTenants(), func(id string) bool { return s.isEarlierTenant(now, id) })
		if len(kept.GetTenants()) > 0 || len(g.GetTenants()) == 0 { // an empty list means all tenants
			s.PutGateway(nil, kept)
		}
	}
}

// isEarlierTenant reports whether id names different tenants in the backup being restored and in the current
// state, now. This happens if the tenant was deleted after the backup and its ID was reused. The new tenant's
// credentials must then not give access to the restored tenant.
func (s step) isEarlierTenant(now *state.View, id string) bool {
	restored, ok := s.Tenant(id)
	running, exists := now.Tenant(id)
	return ok && exists && restored.GetCreatedAt() != running.GetCreatedAt()
}

// keepRevocations adds the running cluster's revocations to a backup, so that a restore cannot undo them.
func (s step) keepRevocations(backup, now *state.View) error {
	return now.EachRevocation("", func(e *state.Event) {
		// A new sequence number would make a revocation of the backup cover tokens that were issued after it.
		if isRevocationKind(e.GetKind()) && (e.GetSeq() > backup.Head() || now.Epoch() != backup.Epoch()) && !backup.HasRevocation(e) {
			s.restoreRevocation(e)
		}
	})
}

// keepUsedValues adds a tenant's used one-time values from the running cluster to a backup (I3). Refusing the
// assertions that were issued before the restore is not enough, because an issuer's clock may be ahead.
func (s step) keepUsedValues(now *state.View, tenant string) error {
	return now.EachConsumed(tenant, func(kind, id string, c *state.Consumed) {
		if !s.hasExpired(c.GetExpiresAt()) {
			s.PutConsumed(tenant, kind, id, c)
		}
	})
}

// restoreRevocation adds a revocation to a backup. It keeps the revocation of a restore apart from all
// others, if every node can read such rows.
func (s step) restoreRevocation(e *state.Event) {
	if e.GetIssuedAfter() != 0 && s.atLevel(2) {
		s.PutWindow(e)
		return
	}
	s.recordRevocation(e)
}
