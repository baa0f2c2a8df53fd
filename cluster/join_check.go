package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
)

// Before a node spends its join token, it checks that connections work in both directions (ADR 19). The node
// listens on its cluster port, and asks a member to connect to the advertised address. The member sends
// checkGreeting, and expects the nonce from the request.
const (
	checkGreeting = "keyraft join check\r\n\r\n" // a web server answers this at once
	checkTimeout  = 5 * time.Second              // for the connection in each direction
	maxCheckNonce = 64
)

// joinCheck asks a member to connect to the joining node.
type joinCheck struct {
	Addr  string `json:"addr"`
	Nonce string `json:"nonce"`
}

// joinCheckResult is a member's answer to a joinCheck.
type joinCheckResult struct {
	Failure  string   `json:"failure,omitempty"`  // why the connection failed
	SeenFrom string   `json:"seen_from"`          // the IP address from which the request came
	Loopback []string `json:"loopback,omitempty"` // the members that advertise a loopback address
}

// errCannotJoin marks a failed check that another attempt would not change.
var errCannotJoin = errors.New("the join token is still valid")

// checkBothWays returns an error if this node cannot reach the member in the token, or the member cannot reach
// this node. It returns nil if the member gives no result, because the join then tells why.
func checkBothWays(ctx context.Context, cfg *Config, token ca.JoinToken) error {
	brief, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	conn, err := cfg.dialJoin(brief, token.Addr, token.Fingerprint)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	l, err := net.Listen("tcp", cfg.BindAddr)
	if err != nil {
		return fmt.Errorf("listen on the cluster port: %w; %w", err, errCannotJoin)
	}
	check := &joinCheck{Addr: addrToCheck(cfg.AdvertiseAddr, l.Addr().String()), Nonce: rand.Text()}
	var answering sync.WaitGroup
	answering.Go(func() { answerChecks(l, check.Nonce) })
	defer answering.Wait()
	defer func() { _ = l.Close() }()

	_ = conn.SetDeadline(time.Now().Add(joinTimeout))
	var resp joinResponse
	req := joinRequest{Secret: token.Secret[:], NodeID: cfg.NodeID, Check: check}
	if writeMessage(conn, req) != nil || readMessage(conn, &resp) != nil || resp.Check == nil {
		return nil
	}
	return explainCheck(resp.NodeID, check.Addr, hostOf(conn.LocalAddr().String()), hostOf(conn.RemoteAddr().String()), resp.Check)
}

// explainCheck returns the error for a failed check, with the addresses to set. local and remote are the IP
// addresses of the connection to the member.
func explainCheck(member, advertised, local, remote string, result *joinCheckResult) error {
	_, port, _ := net.SplitHostPort(advertised)
	reachesAll := len(result.Loopback) == 0 || local == remote || isLoopback(remote)
	switch {
	case result.Failure == "" && reachesAll:
		return nil
	case result.Failure == "":
		return fmt.Errorf("this node could not reach the member %s, which has a loopback address on another machine. Restart that member with %s, or remove it; %w",
			result.Loopback[0], formatAddrFlags("ITS-IP"), errCannotJoin)
	}
	fix := fmt.Sprintf("Allow TCP connections to port %s in the firewall, or correct --cluster-advertise-addr", port)
	switch host := hostOf(advertised); {
	case result.SeenFrom != local:
		fix = fmt.Sprintf("The member sees this machine as %s. Forward the port to this machine, and start this node with --cluster-addr %s --cluster-advertise-addr %s",
			result.SeenFrom, net.JoinHostPort(local, "9764"), net.JoinHostPort(result.SeenFrom, "9764"))
	case host != local:
		fix = fmt.Sprintf("Start this node with %s and without other advertised addresses, or make %s reachable", formatAddrFlags(local), advertised)
	}
	return fmt.Errorf("member %s cannot reach this node at %s (%s). %s; %w", member, advertised, result.Failure, fix, errCannotJoin)
}

// explainNoMember returns the error for a join that has reached no member. addr is the last cluster address
// that was tried. memberHost is the host in --join, or "".
func explainNoMember(addr, memberHost string, cause error) error {
	if !isLoopback(hostOf(addr)) {
		return fmt.Errorf("no member answers: %w. Check that the node that created the token is running and that the firewall allows TCP connections to %s, or name another member with --join", cause, addr)
	}
	if memberHost == "" || isLoopback(memberHost) {
		memberHost = "ITS-IP"
	}
	return fmt.Errorf("no member answers: %w. The member's address %s works only on its own machine. If the member runs on another machine, restart it with %s and create a new join token. Otherwise check that the member is running, or name another member with --join",
		cause, addr, formatAddrFlags(memberHost))
}

// formatAddrFlags returns the flags that make a node listen on the default ports of host.
func formatAddrFlags(host string) string {
	return fmt.Sprintf("--api-addr %s --cluster-addr %s --gossip-addr %s", net.JoinHostPort(host, "9763"),
		net.JoinHostPort(host, "9764"), net.JoinHostPort(host, "9765"))
}

// addrToCheck returns the address that a node would advertise if its cluster port were bound to bound.
func addrToCheck(advertise, bound string) string {
	host, port, err := net.SplitHostPort(advertise)
	if err != nil {
		return bound
	}
	if port == "0" {
		_, port, _ = net.SplitHostPort(bound)
	}
	return net.JoinHostPort(host, port)
}

// answerChecks answers each checkGreeting with the nonce, until l is closed.
func answerChecks(l net.Listener, nonce string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() { // a silent stranger must not delay the member
			defer func() { _ = conn.Close() }()
			_ = conn.SetDeadline(time.Now().Add(checkTimeout))
			got := make([]byte, len(checkGreeting))
			if _, err := io.ReadFull(conn, got); err == nil && string(got) == checkGreeting {
				_, _ = io.WriteString(conn, nonce) // the member reports a failure
			}
		}()
	}
}

// handleJoinCheck connects to a node that wants to join. Only a valid, unused join token makes this node
// connect anywhere. Other callers get no result, and learn the reason from their join request.
func (ad *admission) handleJoinCheck(ctx context.Context, req joinRequest, from net.Addr) *joinResponse {
	if req.Check.Nonce == "" || len(req.Check.Nonce) > maxCheckNonce || ad.reader.confirmFresh(ctx) != nil {
		return &joinResponse{}
	}
	v := ad.fsm.View()
	hash, err := ad.hashSecret(v, req.Secret)
	if err != nil {
		return &joinResponse{}
	}
	if token := v.JoinToken(hash); token == nil || token.GetUsedBy() != "" || token.GetExpiresAt() <= ad.cfg.Now().UnixMilli() {
		return &joinResponse{}
	}
	result := &joinCheckResult{SeenFrom: hostOf(from.String())}
	for _, row := range v.Nodes() {
		if !row.GetRemoved() && isLoopback(hostOf(row.GetClusterAddr())) {
			result.Loopback = append(result.Loopback, row.GetId())
		}
	}
	if err := ad.connectBack(ctx, req.Check); err != nil {
		result.Failure = err.Error()
		ad.log.Warn("cannot reach a node that wants to join", "node", req.NodeID, "addr", req.Check.Addr, "from", result.SeenFrom, "reason", err)
	}
	return &joinResponse{NodeID: ad.id.NodeID, Check: result}
}

// connectBack returns an error unless the joining node answers at its advertised address. The error never
// quotes what another program has answered.
func (ad *admission) connectBack(ctx context.Context, check *joinCheck) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	conn, err := ad.group.mux.DialPlain(ctx, check.Addr)
	for lookup := new(net.DNSError); errors.As(err, &lookup) && ctx.Err() == nil; { // the name of a new machine can be late
		select {
		case <-ctx.Done():
		case <-time.After(250 * time.Millisecond):
			conn, err = ad.group.mux.DialPlain(ctx, check.Addr)
		}
	}
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	errStranger := errors.New("something accepts connections there, but it is not the joining node")
	if _, err := io.WriteString(conn, checkGreeting); err != nil {
		return errStranger
	}
	got := make([]byte, len(check.Nonce))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != check.Nonce {
		return errStranger
	}
	return nil
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
