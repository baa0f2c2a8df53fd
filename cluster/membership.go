package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// changeTimeout limits one change of the raft configuration.
const changeTimeout = 10 * time.Second

// A joining node becomes a voter once its log has stayed within maxTrailing entries of the leader for
// stableFor.
const (
	maxTrailing = 1000
	stableFor   = 300 * time.Millisecond
)

// membership adds, promotes and removes members, and keeps this node's own record up to date.
type membership struct {
	*env
	group       *group
	writer      *writer
	transferrer *transferrer
	gossiper    *gossiper
	removal     *removal
	locator     *locator
	snapshotter *snapshotter

	healthySince sync.Map // raft.ServerID → time.Duration
	// voting is full while a node is promoted, or demoted and removed. Its holder waits for other nodes, and a
	// wait for a mutex would stop the fake clock of tests.
	voting chan struct{}
}

// requestChange asks the leader for a membership or leadership change. It retries while no leader is
// available.
func (m *membership) requestChange(ctx context.Context, req *peer.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for proposed := false; ; {
		moved := m.group.leadership.nextChange()
		err := m.changeOnce(ctx, req)
		proposed = proposed || errors.Is(err, errProposed)
		if req.GetKind() == changeRemove && req.GetNodeId() == m.id.NodeID && m.removal.removed.Load() {
			return nil // the leader's response can no longer reach this node
		}
		if !errors.Is(err, command.ErrUnavailable) {
			return err
		}
		if !restUntil(ctx, moved, retryPause) {
			if proposed {
				return command.ErrOutcomeUnknown
			}
			return err
		}
	}
}

func (m *membership) changeOnce(ctx context.Context, req *peer.ChangeRequest) error {
	if m.group.isLeader() {
		if !m.group.awaitTermStart(ctx) {
			return command.ErrUnavailable
		}
		return m.changeAsLeader(ctx, req)
	}
	client, _, err := m.group.leaderClient()
	if err != nil {
		return err
	}
	resp, err := client.Change(ctx, req)
	if err != nil {
		return fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}
	switch resp.GetCode() {
	case 0:
		return nil
	case refusalNumbers[member.Unavailable]:
		if resp.GetMachineCode() == codeProposed {
			return fmt.Errorf("%w: %w", command.ErrUnavailable, errProposed)
		}
		return command.ErrUnavailable
	default:
		return decodeRefusal(resp.GetCode(), resp.GetMachineCode(), resp.GetReason())
	}
}

// Change handles another node's gRPC request to change the cluster's membership or leader.
func (s *server) Change(ctx context.Context, req *peer.ChangeRequest) (*peer.ChangeAnswer, error) {
	n := s.node
	from, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	err = command.ErrUnavailable
	switch {
	case req.GetKind() == changeIntroduce && from.NodeID == req.GetNodeId():
		err = n.membership.requestChange(ctx, &peer.ChangeRequest{Kind: changeEnter, NodeId: req.GetNodeId(), Address: req.GetAddress()})
	case n.group.isLeader() && n.group.awaitTermStart(ctx):
		err = n.membership.changeAsLeader(ctx, req)
	}
	var refused *member.RefusedError
	switch {
	case err == nil:
		return &peer.ChangeAnswer{}, nil
	case errors.As(err, &refused):
		return &peer.ChangeAnswer{Code: refusalNumbers[refused.Kind], Reason: refused.Reason, MachineCode: refused.Code}, nil
	case errors.Is(err, errProposed), errors.Is(err, command.ErrOutcomeUnknown):
		return &peer.ChangeAnswer{Code: refusalNumbers[member.Unavailable], Reason: err.Error(), MachineCode: codeProposed}, nil
	default:
		return &peer.ChangeAnswer{Code: refusalNumbers[member.Unavailable], Reason: err.Error()}, nil
	}
}

func (m *membership) changeAsLeader(ctx context.Context, req *peer.ChangeRequest) error {
	switch req.GetKind() {
	case changeEnter:
		return m.addServer(req)
	case changeRemove:
		return m.removeAsLeader(ctx, req.GetNodeId(), req.GetForce())
	case changeLost:
		return m.removeLostAsLeader(ctx, req.GetNodeId())
	case changePromote:
		return m.promoteAsLeader(ctx, req.GetNodeId())
	case changeTransfer:
		if req.GetNodeId() == m.id.NodeID {
			return nil // already the leader; this may be a retry
		}
		return m.transferrer.transferTo(ctx, req.GetNodeId())
	default:
		return member.Refuse(member.Invalid, "unknown_change", "unknown change %q", req.GetKind())
	}
}

// addServer adds a node to the raft configuration as a non-voter, or updates the address of an existing
// member.
func (m *membership) addServer(req *peer.ChangeRequest) error {
	v := m.fsm.View()
	if v.Cluster() == nil {
		return command.ErrUnavailable // the cluster is not bootstrapped yet
	}
	row := v.Node(req.GetNodeId())
	if row == nil || row.GetRemoved() {
		return member.Refuse(member.Forbidden, "removed", "node %s is not a member of this cluster: it needs a new join token", req.GetNodeId())
	}
	have, err := m.group.serverOf(req.GetNodeId())
	if err != nil {
		return err
	}
	if have != nil && string(have.Address) == req.GetAddress() {
		return nil
	}
	if err := m.locator.prepareAddress(req.GetNodeId(), req.GetAddress()); err != nil {
		return err
	}
	if have == nil {
		m.snapshotter.prepareJoin()
	}
	id, addr := raft.ServerID(req.GetNodeId()), raft.ServerAddress(req.GetAddress())
	return wrapUnavailable(m.group.raft.AddNonvoter(id, addr, 0, changeTimeout).Error()) // a voter stays a voter
}

// errProposed marks a failed change of the raft configuration that is in the log and may still take effect.
// codeProposed carries the mark to another node.
var errProposed = errors.New("the change was proposed")

const codeProposed = "proposed"

func wrapUnavailable(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, raft.ErrLeadershipLost) {
		return fmt.Errorf("%w: %w: %v", command.ErrUnavailable, errProposed, err)
	}
	return fmt.Errorf("%w: %v", command.ErrUnavailable, err)
}

// Remove permanently removes a node from the cluster; a leader first hands over leadership. If too few
// reachable voters would remain, Remove fails and changes nothing, unless force is set.
func (n *Node) Remove(ctx context.Context, id string, force bool) error {
	row := n.fsm.View().Node(id)
	if row == nil || row.GetRemoved() {
		return member.Refuse(member.NotFound, "not_found", "there is no node %q among the members", id)
	}
	req := &peer.ChangeRequest{Kind: changeRemove, NodeId: id, Force: force}
	err := n.membership.requestChange(ctx, req)
	if refused, ok := errors.AsType[*member.RefusedError](err); !ok || refused.Code != codeIsLeader {
		return err
	}
	if err := n.membership.requestChange(ctx, &peer.ChangeRequest{Kind: changeTransfer}); err != nil {
		return err
	}
	if err := n.membership.awaitOtherLeader(ctx, id); err != nil {
		return err
	}
	return n.membership.requestChange(ctx, req)
}

// codeIsLeader is the error code that the leader returns when asked to remove itself.
const codeIsLeader = "leader"

func (m *membership) awaitOtherLeader(ctx context.Context, old string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		moved := m.group.leadership.nextChange()
		if id, _ := m.group.currentLeader(); id != "" && id != old {
			return nil
		}
		if !restUntil(ctx, moved, retryPause) {
			return command.ErrUnavailable
		}
	}
}

// removeAsLeader runs on the leader and removes node id from the cluster. It demotes the node, marks it as
// removed, and deletes it from the raft configuration. force allows this even if the remaining reachable
// voters would not form a majority.
func (m *membership) removeAsLeader(ctx context.Context, id string, force bool) error {
	noQuorum := m.checkQuorumWithout(ctx, id)
	if noQuorum != nil && !force {
		return noQuorum
	}
	if id == m.id.NodeID {
		return member.Refuse(member.Conflict, codeIsLeader, "node %s is the leader and must transfer leadership first; try again", id)
	}

	// New connections to a removed node are rejected. Connect now, to check later that it has applied its
	// removal.
	_, _ = m.group.queryStatus(ctx, id)
	r, err := m.markRemoved(ctx, id)
	if noQuorum != nil && errors.Is(err, errProposed) {
		return member.Refuse(member.Conflict, "removal_pending",
			"the removal of %s was proposed and has cost the cluster its majority, so no node serves now. Start the missing voters, then run the removal again", id)
	}
	if err != nil {
		return err
	}
	if r.Reject == command.NotFound {
		return member.Refuse(member.NotFound, "not_found", "there is no node %q", id)
	}

	m.awaitRemovalApplied(ctx, id, r.Index)
	m.releaseFromReceipts(ctx, id)
	if row := m.fsm.View().Node(id); row != nil && !row.GetRemoved() {
		return nil // a new node has joined under this ID meanwhile, and takes the place without a vote
	}

	err = m.group.raft.RemoveServer(raft.ServerID(id), 0, changeTimeout).Error()
	m.group.peers.closePeer(id)
	m.group.mux.RecheckPeers()
	return wrapUnavailable(err)
}

// markRemoved makes a node a non-voter and then marks it as removed. Peers refuse to talk to a removed node.
// If that node were still one of two voters, the cluster would lose its quorum.
func (m *membership) markRemoved(ctx context.Context, id string) (command.Result, error) {
	m.voting <- struct{}{}
	defer func() { <-m.voting }()
	if err := m.group.raft.DemoteVoter(raft.ServerID(id), 0, changeTimeout).Error(); err != nil {
		return command.Result{}, wrapUnavailable(err)
	}
	return m.writer.propose(ctx, &command.RemoveNode{Id: id})
}

// awaitRemovalApplied waits up to two seconds for a node to apply its own removal. It returns at once if the
// node is unreachable.
func (m *membership) awaitRemovalApplied(ctx context.Context, id string, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		if s, err := m.group.queryStatus(ctx, id); err != nil || s.GetAppliedIndex() >= index {
			return
		}
		restFor(ctx, 20*time.Millisecond)
	}
}

// checkQuorumWithout returns an error if the reachable voters would not form a majority after removing node
// id.
func (m *membership) checkQuorumWithout(ctx context.Context, id string) error {
	servers, err := m.group.servers()
	if err != nil {
		return err
	}

	voters := 0
	alive := 0
	isVoter := false
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		if string(s.ID) == id {
			isVoter = true
			continue
		}
		voters++
		if _, err := m.group.queryStatus(ctx, string(s.ID)); err == nil || string(s.ID) == m.id.NodeID {
			alive++
		}
	}

	if isVoter && alive < voters/2+1 {
		return member.Refuse(member.Conflict, "quorum",
			"removing %s would leave %d voters, of which %d respond: no majority. Bring a voter back first; to remove it anyway, use the option force", id, voters, alive)
	}
	return nil
}

// PromoteNode turns a non-voter into a voter. The node must have caught up with the Raft log.
func (n *Node) PromoteNode(ctx context.Context, id string) error {
	return n.membership.requestChange(ctx, &peer.ChangeRequest{Kind: changePromote, NodeId: id})
}

func (m *membership) promoteAsLeader(ctx context.Context, id string) error {
	row := m.fsm.View().Node(id)
	if row == nil || row.GetRemoved() {
		return member.Refuse(member.NotFound, "not_found", "there is no node %q", id)
	}
	have, err := m.group.serverOf(id)
	if err != nil {
		return err
	}
	if have == nil {
		return member.Refuse(member.Conflict, "not_entered", "node %s has not reported to the leader yet; start it", id)
	}
	if have.Suffrage == raft.Voter && !row.GetNonVoter() {
		return nil
	}
	if err := errors.Join(m.checkCaughtUp(ctx, id), m.awaitVoters(ctx, id)); err != nil {
		return member.Refuse(member.Conflict, "behind", "%s", err)
	}
	if row.GetNonVoter() {
		next := cloneNode(row)
		next.NonVoter = false
		if r, err := m.writer.propose(ctx, &command.PutNode{Node: next}); err != nil || r.Err() != nil {
			return errors.Join(err, r.Err())
		}
	}
	return m.makeVoter(ctx, *have)
}

func (m *membership) makeVoter(ctx context.Context, s raft.Server) error {
	m.voting <- struct{}{}
	defer func() { <-m.voting }()
	if row := m.fsm.View().Node(string(s.ID)); row == nil || row.GetRemoved() {
		return member.Refuse(member.NotFound, "not_found", "there is no node %q", s.ID)
	}
	if err := m.awaitVoters(ctx, string(s.ID)); err != nil {
		return member.Refuse(member.Conflict, "behind", "%s", err)
	}
	return wrapUnavailable(m.group.raft.AddVoter(s.ID, s.Address, 0, changeTimeout).Error())
}

// awaitVoters waits until all reachable voters, except the named node, have caught up with the Raft log.
//
// Call it before adding a voter. In raft v1.7, a lagging node will not vote for a voter that it does not
// know yet, so a leader failure could leave the cluster unable to elect a leader. Waiting makes this
// unlikely, but not impossible.
func (m *membership) awaitVoters(ctx context.Context, except string) error {
	voters, err := m.group.voters()
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()    // gRPC can report the deadline before ctx.Err does
	last := m.group.raft.LastIndex() // a voter may be stuck on an uncommitted entry

	for _, v := range voters {
		for id := string(v.ID); id != m.id.NodeID && id != except; {
			s, err := m.group.queryStatus(ctx, id)
			unreachable := err != nil && ctx.Err() == nil && time.Now().Before(deadline)
			if unreachable || s.GetLastIndex() >= last {
				break
			}
			if !restFor(ctx, 20*time.Millisecond) {
				return fmt.Errorf("voter %s is reachable but lagging: a new voter can be added once it has caught up", id)
			}
		}
	}
	return nil
}

func (m *membership) checkCaughtUp(ctx context.Context, id string) error {
	s, err := m.group.queryStatus(ctx, id)
	if err != nil {
		return fmt.Errorf("node %s doesn't answer: %w", id, err)
	}
	if commit := m.group.raft.CommitIndex(); s.GetLastIndex()+maxTrailing < commit {
		return fmt.Errorf("node %s is %d entries behind; at most %d are allowed", id, commit-s.GetLastIndex(), maxTrailing)
	}
	return nil
}

// promoteJob promotes the nodes that asked to be voters, one at a time, once they have caught up and stayed
// healthy.
func (m *membership) promoteJob(ctx context.Context) error {
	servers, err := m.group.servers()
	if err != nil {
		return err
	}

	v := m.fsm.View()
	for _, s := range servers {
		row := v.Node(string(s.ID))
		if s.Suffrage == raft.Voter {
			m.healthySince.Delete(s.ID)
		}
		if s.Suffrage == raft.Voter || row == nil || row.GetNonVoter() || row.GetRemoved() {
			continue
		}

		if err := m.checkCaughtUp(ctx, string(s.ID)); err != nil {
			m.healthySince.Delete(s.ID)
			continue
		}
		since, _ := m.healthySince.LoadOrStore(s.ID, m.progress.sinceStart())
		if m.progress.sinceStart()-since.(time.Duration) < stableFor {
			continue
		}

		if err := m.makeVoter(ctx, s); err != nil {
			return err
		}
		m.healthySince.Delete(s.ID)
		m.log.Info("promoted a node to voter", "node", string(s.ID))
		return nil
	}
	return nil
}

// finishRemovalsJob completes interrupted removals: it deletes nodes marked as removed from the raft
// configuration.
func (m *membership) finishRemovalsJob(context.Context) error {
	servers, err := m.group.servers()
	if err != nil {
		return err
	}
	v := m.fsm.View()
	for _, s := range servers {
		if row := v.Node(string(s.ID)); row != nil && row.GetRemoved() && string(s.ID) != m.id.NodeID {
			if err := m.group.raft.RemoveServer(s.ID, 0, changeTimeout).Error(); err != nil {
				return err
			}
		}
	}
	m.group.mux.RecheckPeers()
	return nil
}

// TransferLeader hands Raft leadership to the node with this id. If id is empty, it picks a healthy voter, in a
// preferred region if it can.
func (n *Node) TransferLeader(ctx context.Context, id string) error {
	return n.membership.requestChange(ctx, &peer.ChangeRequest{Kind: changeTransfer, NodeId: id})
}

func cloneNode(r *state.Node) *state.Node { return proto.CloneOf(r) }
