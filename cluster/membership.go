package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/l10n"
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

func newRefusal(status int, code, format string, args ...any) error {
	return &member.RefusedError{Status: status, Code: code, Reason: l10n.Format(format, args...)}
}

// requestChange asks the leader for a membership or leadership change. It retries while no leader is
// available.
func (n *Node) requestChange(ctx context.Context, q *peer.ChangeRequest) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for proposed := false; ; {
		moved := n.leadership.nextChange()
		err := n.changeOnce(ctx, q)
		proposed = proposed || errors.Is(err, errProposed)
		if q.GetKind() == "remove" && q.GetNodeId() == n.id.NodeID && n.removed.Load() {
			return nil // the leader's response can no longer reach this node
		}
		if !errors.Is(err, command.ErrUnavailable) {
			return err
		}
		select {
		case <-ctx.Done():
			if proposed {
				return command.ErrOutcomeUnknown
			}
			return err
		case <-moved:
		case <-time.After(retryPause):
		}
	}
}

func (n *Node) changeOnce(ctx context.Context, q *peer.ChangeRequest) error {
	if n.isLeader() {
		if !n.awaitTermStart(ctx) {
			return command.ErrUnavailable
		}
		return n.changeAsLeader(ctx, q)
	}
	id, addr := n.currentLeader()
	if id == "" {
		return command.ErrUnavailable
	}
	client, err := n.peers.clientFor(id, addr)
	if err != nil {
		return err
	}
	a, err := client.Change(ctx, q)
	if err != nil {
		return fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}
	switch a.GetCode() {
	case 0:
		return nil
	case http.StatusServiceUnavailable:
		if a.GetMachineCode() == codeProposed {
			return fmt.Errorf("%w: %w", command.ErrUnavailable, errProposed)
		}
		return command.ErrUnavailable
	default:
		return &member.RefusedError{Status: int(a.GetCode()), Code: a.GetMachineCode(), Reason: l10n.Stored(a.GetReason())}
	}
}

// Change handles another node's gRPC request to change the cluster's membership or leader.
func (s *server) Change(ctx context.Context, q *peer.ChangeRequest) (*peer.ChangeAnswer, error) {
	n := s.node
	from, err := transport.PeerIdentity(ctx)
	if err != nil {
		return nil, status.Error(codes.Unauthenticated, err.Error())
	}
	err = command.ErrUnavailable
	switch {
	case q.GetKind() == "introduce" && from.NodeID == q.GetNodeId():
		err = n.requestChange(ctx, &peer.ChangeRequest{Kind: "enter", NodeId: q.GetNodeId(), Address: q.GetAddress()})
	case n.isLeader() && n.awaitTermStart(ctx):
		err = n.changeAsLeader(ctx, q)
	}
	var refused *member.RefusedError
	switch {
	case err == nil:
		return &peer.ChangeAnswer{}, nil
	case errors.As(err, &refused):
		return &peer.ChangeAnswer{Code: uint32(refused.Status), Reason: refused.Reason.String(), MachineCode: refused.Code}, nil
	case errors.Is(err, errProposed), errors.Is(err, command.ErrOutcomeUnknown):
		return &peer.ChangeAnswer{Code: http.StatusServiceUnavailable, Reason: err.Error(), MachineCode: codeProposed}, nil
	default:
		return &peer.ChangeAnswer{Code: http.StatusServiceUnavailable, Reason: err.Error()}, nil
	}
}

func (n *Node) changeAsLeader(ctx context.Context, q *peer.ChangeRequest) error {
	switch q.GetKind() {
	case "enter":
		return n.addServer(q)
	case "remove":
		return n.removeAsLeader(ctx, q.GetNodeId(), q.GetForce())
	case "promote":
		return n.promoteAsLeader(ctx, q.GetNodeId())
	case "transfer":
		if q.GetNodeId() == n.id.NodeID {
			return nil // already the leader; this may be a retry
		}
		return n.transferTo(ctx, q.GetNodeId())
	default:
		return newRefusal(http.StatusBadRequest, "unknown_change", "unknown change %q", q.GetKind())
	}
}

// addServer adds a node to the raft configuration as a non-voter, or updates the address of an existing
// member.
func (n *Node) addServer(q *peer.ChangeRequest) error {
	v := n.fsm.View()
	if _, ok := v.Cluster(); !ok {
		return command.ErrUnavailable // the cluster is not bootstrapped yet
	}
	row, ok := v.Node(q.GetNodeId())
	if !ok || row.GetRemoved() {
		return newRefusal(http.StatusForbidden, "removed", "node %s is not a member of this cluster: it needs a new join token", q.GetNodeId())
	}
	have, err := n.serverOf(q.GetNodeId())
	if err != nil {
		return err
	}
	if have != nil && string(have.Address) == q.GetAddress() {
		return nil
	}
	if err := n.prepareAddress(q.GetNodeId(), q.GetAddress()); err != nil {
		return err
	}
	id, addr := raft.ServerID(q.GetNodeId()), raft.ServerAddress(q.GetAddress())
	return wrapUnavailable(n.raft.AddNonvoter(id, addr, 0, changeTimeout).Error()) // a voter stays a voter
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
	row, ok := n.fsm.View().Node(id)
	if !ok || row.GetRemoved() {
		return newRefusal(http.StatusNotFound, "not_found", "there is no node %q; keyraft operator members lists them", id)
	}
	q := &peer.ChangeRequest{Kind: "remove", NodeId: id, Force: force}
	err := n.requestChange(ctx, q)
	var refused *member.RefusedError
	if !errors.As(err, &refused) || refused.Code != codeIsLeader {
		return err
	}
	if err := n.requestChange(ctx, &peer.ChangeRequest{Kind: "transfer"}); err != nil {
		return err
	}
	if err := n.awaitOtherLeader(ctx, id); err != nil {
		return err
	}
	return n.requestChange(ctx, q)
}

// codeIsLeader is the error code that the leader returns when asked to remove itself.
const codeIsLeader = "leader"

func (n *Node) awaitOtherLeader(ctx context.Context, old string) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		moved := n.leadership.nextChange()
		if id, _ := n.currentLeader(); id != "" && id != old {
			return nil
		}
		select {
		case <-ctx.Done():
			return command.ErrUnavailable
		case <-moved:
		case <-time.After(retryPause):
		}
	}
}

// removeAsLeader runs on the leader and removes node id from the cluster. It demotes the node, marks it as
// removed, and deletes it from the raft configuration. force allows this even if the remaining reachable
// voters would not form a majority.
func (n *Node) removeAsLeader(ctx context.Context, id string, force bool) error {
	noQuorum := n.checkQuorumWithout(ctx, id)
	if noQuorum != nil && !force {
		return noQuorum
	}
	if id == n.id.NodeID {
		return newRefusal(http.StatusConflict, codeIsLeader, "node %s is the leader and must transfer leadership first; try again", id)
	}
	// New connections to a removed node are rejected. Connect now, to check later that it has applied its
	// removal.
	_, _ = n.queryStatus(ctx, id)
	r, err := n.markRemoved(ctx, id)
	if noQuorum != nil && errors.Is(err, errProposed) {
		return newRefusal(http.StatusConflict, "removal_pending",
			"the removal of %s was proposed and has cost the cluster its majority, so no node serves now. Start the missing voters, then run the removal again", id)
	}
	if err != nil {
		return err
	}
	if r.Reject == command.NotFound {
		return newRefusal(http.StatusNotFound, "not_found", "there is no node %q", id)
	}
	n.awaitRemovalApplied(ctx, id, r.Index)
	err = n.raft.RemoveServer(raft.ServerID(id), 0, changeTimeout).Error()
	n.peers.closePeer(id)
	n.mux.RecheckPeers()
	return wrapUnavailable(err)
}

// markRemoved makes a node a non-voter and then marks it as removed. Peers refuse to talk to a removed node.
// If that node were still one of two voters, the cluster would lose its quorum.
func (n *Node) markRemoved(ctx context.Context, id string) (command.Result, error) {
	n.voting <- struct{}{}
	defer func() { <-n.voting }()
	if err := n.raft.DemoteVoter(raft.ServerID(id), 0, changeTimeout).Error(); err != nil {
		return command.Result{}, wrapUnavailable(err)
	}
	return n.Propose(ctx, &command.RemoveNode{Id: id})
}

// awaitRemovalApplied waits up to two seconds for a node to apply its own removal. It returns at once if the
// node is unreachable.
func (n *Node) awaitRemovalApplied(ctx context.Context, id string, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		if s, err := n.queryStatus(ctx, id); err != nil || s.GetAppliedIndex() >= index {
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// checkQuorumWithout returns an error if the reachable voters would not form a majority after removing node
// id.
func (n *Node) checkQuorumWithout(ctx context.Context, id string) error {
	servers, err := n.raftServers()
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
		if _, err := n.queryStatus(ctx, string(s.ID)); err == nil || string(s.ID) == n.id.NodeID {
			alive++
		}
	}
	if isVoter && alive < voters/2+1 {
		return newRefusal(http.StatusConflict, "quorum",
			"removing %s would leave %d voters, of which %d respond: no majority. Bring a voter back first, or force the removal", id, voters, alive)
	}
	return nil
}

// PromoteNode turns a non-voter into a voter. The node must have caught up with the Raft log.
func (n *Node) PromoteNode(ctx context.Context, id string) error {
	return n.requestChange(ctx, &peer.ChangeRequest{Kind: "promote", NodeId: id})
}

func (n *Node) promoteAsLeader(ctx context.Context, id string) error {
	row, ok := n.fsm.View().Node(id)
	if !ok || row.GetRemoved() {
		return newRefusal(http.StatusNotFound, "not_found", "there is no node %q", id)
	}
	have, err := n.serverOf(id)
	if err != nil {
		return err
	}
	if have == nil {
		return newRefusal(http.StatusConflict, "not_entered", "node %s has not reported to the leader yet; start it", id)
	}
	if have.Suffrage == raft.Voter && !row.GetNonVoter() {
		return nil
	}
	if err := errors.Join(n.checkCaughtUp(ctx, id), n.awaitVoters(ctx, id)); err != nil {
		return newRefusal(http.StatusConflict, "behind", "%s", err)
	}
	if row.GetNonVoter() {
		next := cloneNode(row)
		next.NonVoter = false
		if r, err := n.Propose(ctx, &command.PutNode{Node: next}); err != nil || r.Err() != nil {
			return errors.Join(err, r.Err())
		}
	}
	return n.makeVoter(ctx, *have)
}

func (n *Node) makeVoter(ctx context.Context, s raft.Server) error {
	n.voting <- struct{}{}
	defer func() { <-n.voting }()
	if row, ok := n.fsm.View().Node(string(s.ID)); !ok || row.GetRemoved() {
		return newRefusal(http.StatusNotFound, "not_found", "there is no node %q", s.ID)
	}
	if err := n.awaitVoters(ctx, string(s.ID)); err != nil {
		return newRefusal(http.StatusConflict, "behind", "%s", err)
	}
	return wrapUnavailable(n.raft.AddVoter(s.ID, s.Address, 0, changeTimeout).Error())
}

// awaitVoters waits until all reachable voters, except the named node, have caught up with the Raft log.
//
// Call it before adding a voter. In raft v1.8.0, a lagging node will not vote for a voter that it does not
// know yet, so a leader failure could leave the cluster unable to elect a leader. Waiting makes this
// unlikely, but not impossible.
func (n *Node) awaitVoters(ctx context.Context, except string) error {
	voters, err := n.raftVoters()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline() // gRPC can report the deadline before ctx.Err does
	last := n.raft.LastIndex()    // a voter may be stuck on an uncommitted entry
	for _, v := range voters {
		for id := string(v.ID); id != n.id.NodeID && id != except; {
			s, err := n.queryStatus(ctx, id)
			if err != nil && ctx.Err() == nil && time.Now().Before(deadline) || s.GetLastIndex() >= last {
				break // unreachable or caught up
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("voter %s is reachable but lagging: a new voter can be added once it has caught up", id)
			case <-time.After(20 * time.Millisecond):
			}
		}
	}
	return nil
}

func (n *Node) checkCaughtUp(ctx context.Context, id string) error {
	s, err := n.queryStatus(ctx, id)
	if err != nil {
		return fmt.Errorf("node %s doesn't answer: %w", id, err)
	}
	if commit := n.raft.CommitIndex(); s.GetLastIndex()+maxTrailing < commit {
		return fmt.Errorf("node %s is %d entries behind; at most %d are allowed", id, commit-s.GetLastIndex(), maxTrailing)
	}
	return nil
}

// promoteJob promotes the nodes that asked to be voters, one at a time, once they have caught up and stayed
// healthy.
func (n *Node) promoteJob(ctx context.Context) error {
	servers, err := n.raftServers()
	if err != nil {
		return err
	}
	v := n.fsm.View()
	for _, s := range servers {
		row, ok := v.Node(string(s.ID))
		if s.Suffrage == raft.Voter {
			n.healthySince.Delete(s.ID)
		}
		if s.Suffrage == raft.Voter || !ok || row.GetNonVoter() || row.GetRemoved() {
			continue
		}
		if err := n.checkCaughtUp(ctx, string(s.ID)); err != nil {
			n.healthySince.Delete(s.ID)
			continue
		}
		since, _ := n.healthySince.LoadOrStore(s.ID, n.progress.sinceStart())
		if n.progress.sinceStart()-since.(time.Duration) < stableFor {
			continue
		}
		if err := n.makeVoter(ctx, s); err != nil {
			return err
		}
		n.healthySince.Delete(s.ID)
		n.log.Info("promoted a node to voter", "node", string(s.ID))
		return nil
	}
	return nil
}

// finishRemovalsJob completes interrupted removals: it deletes nodes marked as removed from the raft
// configuration.
func (n *Node) finishRemovalsJob(context.Context) error {
	servers, err := n.raftServers()
	if err != nil {
		return err
	}
	v := n.fsm.View()
	for _, s := range servers {
		if row, ok := v.Node(string(s.ID)); ok && row.GetRemoved() && string(s.ID) != n.id.NodeID {
			if err := n.raft.RemoveServer(s.ID, 0, changeTimeout).Error(); err != nil {
				return err
			}
		}
	}
	n.mux.RecheckPeers()
	return nil
}

// TransferLeader hands Raft leadership to the node with this id. If id is empty, it picks the healthy voter
// with the longest log.
func (n *Node) TransferLeader(ctx context.Context, id string) error {
	return n.requestChange(ctx, &peer.ChangeRequest{Kind: "transfer", NodeId: id})
}

func cloneNode(r *state.Node) *state.Node {
	return &state.Node{
		Id: r.GetId(), ApiAddr: r.GetApiAddr(), ClusterAddr: r.GetClusterAddr(), GossipAddr: r.GetGossipAddr(),
		GatewayGossipAddr: r.GetGatewayGossipAddr(), NonVoter: r.GetNonVoter(), Generation: r.GetGeneration(),
		PublicKey: r.GetPublicKey(), Serial: r.GetSerial(), PreviousSerial: r.GetPreviousSerial(), JoinedAt: r.GetJoinedAt(),
		FeatureLevel: r.GetFeatureLevel(), Version: r.GetVersion(),
	}
}
