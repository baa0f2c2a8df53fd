package fsm

import (
	"bytes"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// bootstrapCluster writes the initial state of a new cluster. It returns Exists if the cluster is already
// bootstrapped.
func (s step) bootstrapCluster(c *command.Bootstrap) command.Result {
	if s.Cluster() != nil {
		return reject(command.Exists)
	}
	if !validBootstrap(c) {
		return reject(command.Invalid)
	}

	level := max(c.GetFeatureLevel(), 1)
	abortOn(checkLevel(level))
	s.SetEpoch(1)
	s.SetLevel(level)
	s.PutCluster(c.GetCluster())

	t := c.GetTenant()
	t.Generation = s.index
	t.LongestLifetime = max(t.GetLongestLifetime(), t.GetSettings().GetAccessTokenLifetime())
	s.PutTenant(t)
	for _, k := range c.GetKeys() {
		s.PutClusterKey(k)
	}
	s.PutNode(c.GetNode())
	s.PutAdminToken([32]byte(c.GetAdminToken()), &state.AdminToken{Id: "bootstrap", CreatedAt: s.now})
	return command.Result{Generation: s.index}
}

// validBootstrap reports whether c has valid values for all required fields.
func validBootstrap(c *command.Bootstrap) bool {
	t, id := c.GetTenant(), c.GetCluster().GetId()
	validCluster := id != "" && len(id) <= maxClusterID && fitsKey(c.GetCluster().GetIssuer())
	validTenant := validIDs(t.GetId()) && validLifetimes(t.GetLongestLifetime(), t.GetSettings().GetAccessTokenLifetime())
	if !validCluster || !validTenant {
		return false
	}
	if !validIDs(c.GetNode().GetId()) || len(c.GetAdminToken()) != 32 {
		return false
	}
	for _, k := range c.GetKeys() {
		if k.GetName() == "" || k.GetVersion() == 0 || !fitsKey(k.GetName()) {
			return false
		}
	}
	return true
}

// clockAdvance sets the cluster's clock to a later time. Only this command allows a large jump.
func (s step) clockAdvance(c *command.ClockAdvance) command.Result {
	if c.GetTo() > maxClock {
		return reject(command.Invalid)
	}
	if c.GetTo() <= s.now {
		return reject(command.Stale)
	}
	s.SetClock(c.GetTo())
	return command.Result{}
}

// formerIssuers is the number of previous issuer URLs that the cluster remembers.
const formerIssuers = 8

// setIssuer changes the cluster's issuer URL. Tokens with a former issuer stay valid. An issuer that an
// operator set explicitly can be replaced only by another explicit issuer.
func (s step) setIssuer(c *command.SetIssuer) command.Result {
	if c.GetIssuer() == "" || !fitsKey(c.GetIssuer()) {
		return reject(command.Invalid)
	}

	old := s.Cluster()
	if old == nil {
		return reject(command.NotFound)
	}
	if old.GetIssuer() == c.GetIssuer() && old.GetIssuerFixed() == c.GetFixed() {
		return command.Result{}
	}
	if old.GetIssuerFixed() && !c.GetFixed() {
		return reject(command.Conflict)
	}

	next := cloneOf(old)
	next.Issuer = c.GetIssuer()
	next.IssuerFixed = c.GetFixed()
	next.FormerIssuers = nil
	for _, name := range append([]string{old.GetIssuer()}, old.GetFormerIssuers()...) {
		if name != "" && name != c.GetIssuer() && len(next.GetFormerIssuers()) < formerIssuers {
			next.FormerIssuers = append(next.FormerIssuers, name)
		}
	}

	s.PutCluster(next)
	s.keysChanged(state.GlobalTenant)
	if s.HasOtherTenants() {
		s.keysChanged("") // one event for all tenants, because there may be thousands
	}
	return command.Result{}
}

func (s step) putJoinToken(c *command.PutJoinToken) command.Result {
	if len(c.GetHash()) != 32 || c.GetToken() == nil {
		return reject(command.Invalid)
	}
	if c.GetToken().GetExpiresAt() <= s.now {
		return reject(command.AlreadyExpired)
	}
	if s.JoinToken([32]byte(c.GetHash())) != nil {
		return reject(command.Exists)
	}
	if HasCallerEnded(&s.View, c.GetToken().GetMaker()) {
		return reject(command.Stale)
	}
	s.PutJoinToken([32]byte(c.GetHash()), c.GetToken())
	return command.Result{}
}

// endJoinTokens deletes the unused join tokens whose maker has ended, because a member gets every key. A check at the
// join would come too late, since a revocation may expire before a join token does.
func (s step) endJoinTokens() {
	s.DeleteJoinTokensIf(func(t *state.JoinToken) bool { return t.GetUsedBy() == "" && HasCallerEnded(&s.View, t.GetMaker()) })
}

// joinNode consumes a join token and stores the new node. The same key pair may retry with the same token,
// because the response may have been lost.
func (s step) joinNode(c *command.Join) command.Result {
	n := c.GetNode()
	if len(c.GetHash()) != 32 || !validIDs(n.GetId()) || len(n.GetPublicKey()) != 32 {
		return reject(command.Invalid)
	}
	if cas := s.ClusterKeys("ca"); len(cas) > 0 && cas[len(cas)-1].GetVersion() != c.GetCaVersion() {
		return reject(command.Stale) // the node would not trust the new CA, and the rotation would wait for it for ever
	}

	t := s.JoinToken([32]byte(c.GetHash()))
	switch {
	case t == nil:
		return reject(command.NotFound)
	case t.GetExpiresAt() <= s.now:
		return reject(command.AlreadyExpired)
	case t.GetUsedBy() != "" && (t.GetUsedBy() != n.GetId() || !bytes.Equal(t.GetPublicKey(), n.GetPublicKey())):
		return reject(command.AlreadyUsed)
	case t.GetNonVoter() && !n.GetNonVoter():
		return reject(command.Conflict)
	}

	old := s.Node(n.GetId())
	switch {
	case old != nil && !old.GetRemoved() && !bytes.Equal(old.GetPublicKey(), n.GetPublicKey()):
		return reject(command.Exists)
	case old != nil && old.GetRemoved() && t.GetUsedBy() != "":
		return reject(command.AlreadyUsed) // a removed node needs a new token
	}

	used := cloneOf(t)
	used.UsedBy = n.GetId()
	used.PublicKey = n.GetPublicKey()
	s.PutJoinToken([32]byte(c.GetHash()), used)

	n.Removed = false
	n.RemovedAt = 0
	n.JoinedAt = s.now
	n.PredecessorSerial = old.GetPredecessorSerial()
	if old.GetRemoved() {
		n.PredecessorSerial = old.GetSerial()
	}
	s.PutNode(n)
	return command.Result{Generation: s.index}
}

// putNode updates an existing member, such as its addresses, voter status or feature level. It rejects
// unknown and removed nodes.
func (s step) putNode(c *command.PutNode) command.Result {
	n := c.GetNode()
	if !fitsKey(n.GetId()) {
		return reject(command.Invalid)
	}
	old := s.Node(n.GetId())
	switch {
	case old == nil:
		return reject(command.NotFound)
	case old.GetRemoved():
		return reject(command.Disabled)
	case !bytes.Equal(old.GetPublicKey(), n.GetPublicKey()):
		return reject(command.Conflict)
	}
	n.Removed = false
	n.RemovedAt = 0
	n.JoinedAt = old.GetJoinedAt()
	s.PutNode(n)
	return command.Result{Generation: s.index}
}

func (s step) removeNode(c *command.RemoveNode) command.Result {
	if !fitsKey(c.GetId()) {
		return reject(command.Invalid)
	}
	old := s.Node(c.GetId())
	if old == nil {
		return reject(command.NotFound)
	}
	if old.GetRemoved() && c.GetHasStopped() {
		s.forgetDeparture(old)
	}
	if old.GetRemoved() || c.GetHasStopped() {
		return command.Result{}
	}
	s.noteDeparture(c.GetId())
	s.forgetOldRemovals()
	n := cloneOf(old)
	n.Removed = true
	n.RemovedAt = s.now
	s.PutNode(n)
	return command.Result{Generation: s.index}
}

// recordBackup notes a stored backup. An older one replaces the newest only if that lies in the future, as it
// does after the clock was set back.
func (s step) recordBackup(c *command.RecordBackup) command.Result {
	old := s.Cluster()
	b := c.GetBackup()
	if old == nil || b.GetTakenAt() <= 0 {
		return reject(command.Invalid)
	}
	next := cloneOf(old)
	if newest := old.GetLastBackup().GetTakenAt(); b.GetTakenAt()/1000 >= newest/1000 || newest > s.now { // callers give seconds
		next.LastBackup = b
	}
	if b.GetNode() != "" {
		next.LastScheduledBackup = b
	}
	s.PutCluster(next)
	return command.Result{}
}
