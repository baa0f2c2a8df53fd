package core

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
)

// membersEvery is how often the gateway refreshes its node list. It also does so after each node switch.
const membersEvery = 30 * time.Second

// startMembers starts a goroutine that fetches the cluster's member list from each node URL received on the
// channel, and looks for nearer nodes. The returned function ends the goroutine and waits for it.
func (g *Gateway) startMembers(ctx context.Context, ask <-chan string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(surveyEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			case node := <-ask:
				if err := g.refreshMembers(ctx, node); err != nil && ctx.Err() == nil {
					g.cfg.Logger.Debug("cannot fetch the member list from a node", "node", node, "error", err)
				}
			}
			g.survey(ctx)
			tick.Reset(surveyEvery)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// askMembers queues a member list request to node, unless a request is already queued.
func (s *syncer) askMembers(node string) {
	select {
	case s.ask <- node:
	default:
	}
}

// refreshMembers fetches a node's member list and updates the known node URLs and gossip seeds.
func (g *Gateway) refreshMembers(ctx context.Context, from string) error {
	m, err := g.measure(ctx, from)
	if err != nil {
		return err
	}
	var urls, seeds []string
	for _, n := range m.Items {
		if u := g.nodeURL(n.APIAddr); u != "" {
			urls = append(urls, u)
		}
		if isDialable(n.GossipAddr) {
			seeds = append(seeds, n.GossipAddr)
		}
	}
	if len(urls) > 0 {
		g.nodes.setDiscovered(byMembers, urls)
	}
	for _, n := range m.Items {
		g.nodes.update(g.nodeURL(n.APIAddr), func(x *node) { x.region = cmp.Or(n.Region, x.region) })
	}
	slices.Sort(seeds)
	if old := g.seeds.Load(); len(seeds) > 0 && (old == nil || !slices.Equal(*old, seeds)) {
		g.seeds.Store(&seeds)
	}
	return nil
}

// nodeURL converts a discovered host:port or URL into a base URL, or returns "" if it is invalid. It requires
// https if any configured node uses https, which prevents a downgrade.
func (g *Gateway) nodeURL(address string) string {
	scheme := "http"
	if slices.ContainsFunc(g.cfg.Nodes, func(n string) bool { return strings.HasPrefix(n, "https://") }) {
		scheme = "https"
	}
	if !strings.Contains(address, "://") {
		address = scheme + "://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != scheme || u.Hostname() == "" {
		return ""
	}
	if !oauth.IsBaseURL(u) || u.ForceQuery {
		return ""
	}
	if ip := net.ParseIP(u.Hostname()); ip != nil && ip.IsUnspecified() {
		return ""
	}
	return strings.TrimRight(u.String(), "/")
}

// isDialable reports whether address is a host:port with a specific host and a non-zero port.
func isDialable(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || port == "" || port == "0" {
		return false
	}
	ip := net.ParseIP(host)
	return ip == nil || !ip.IsUnspecified()
}

// fetchMembers requests the cluster's member list from a node.
func (g *Gateway) fetchMembers(ctx context.Context, node string) (*wire.Members, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	a, err := g.client.get(ctx, g.cfg.Clock, node+"/gateway/v1/members", wire.TypeJSON, wire.MaxMembersDoc)
	if err != nil {
		return nil, err
	}
	if a.refused != nil {
		return nil, refusalError(a.refused)
	}
	m, err := wire.ParseMembers(a.body)
	if err != nil {
		return nil, err
	}
	if m.Cluster != g.clusterID() {
		return nil, fmt.Errorf("members: %w: it lists the nodes of another cluster", errInconsistent)
	}
	return m, nil
}
