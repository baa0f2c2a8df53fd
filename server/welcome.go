package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/httpapi/portal"
	"github.com/keyraft/keyraft/internal/oauth"
)

const manualURL = "https://github.com/keyraft/keyraft/blob/main/docs/"

// formatWelcome returns the lines that tell a person how to use the node. adminToken is "" if the token must
// not be shown.
func (s *Server) formatWelcome(issuer, adminToken string) string {
	var b strings.Builder
	line := func(label, text string) { fmt.Fprintf(&b, "%-13s %s\n", label+":", text) }

	api := s.dialableURL()
	line("Portal", s.portalURL(issuer)+" (sign in with the admin token)")
	switch {
	case adminToken != "" && s.cfg.Dev:
		line("Admin token", adminToken)
	case adminToken != "":
		line("Admin token", adminToken+" (save it now; it is shown only once)")
	case s.cfg.AdminTokenFile != "" && s.cfg.Join == "":
		line("Admin token", "in the file "+s.cfg.AdminTokenFile)
	default:
		line("Admin token", "the one from the start of the cluster's first node")
	}

	if s.cfg.Dev && s.creds.ClientSecret != "" {
		curl := "curl"
		if s.tls != nil {
			curl += " -k"
		}
		line("Get a token", fmt.Sprintf(`%s -w '\n' -u %s:%s -d grant_type=client_credentials %s/oauth2/token`, curl, s.creds.ClientID, s.creds.ClientSecret, api))
		line("Guide", manualURL+"start/first-token.md")
		return b.String()
	}

	node := fmt.Sprintf("%s, API at %s, cluster port at %s", s.node.ID(), s.url, s.node.ClusterAddr())
	if s.ops != nil {
		node += ", monitoring at " + s.ops.Addr().String()
	}
	line("This node", node)
	line("Guide", manualURL+"operate/deploy.md")
	return b.String()
}

func (s *Server) portalURL(issuer string) string {
	if s.cfg.Dev || issuer == "" {
		return s.dialableURL() + oauth.BasePath(issuer) + portal.Path
	}
	return oauth.EndpointURL(issuer, portal.Path) // the portal's cookie needs the issuer's scheme
}

// explainWaitAfter is how long a starting node looks for a leader before it says for whom it waits.
const explainWaitAfter = 2 * time.Second

// explainWait names the voters that a starting node lacks for a majority, and again whenever they change. It
// returns when the node knows a leader, or ctx ends.
func (s *Server) explainWait(ctx context.Context) {
	for told := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(explainWaitAfter):
		}
		if s.node.HasLeader() {
			return
		}
		missing, needed := s.findMissingVoters(ctx)
		if needed <= 0 || missing == told || ctx.Err() != nil {
			continue
		}
		told = missing
		address := s.portalURL(s.clusterIssuer())
		if s.cfg.Terminal {
			_, _ = fmt.Fprintf(s.cfg.Stdout, waitingText, missing, needed, address, manualURL) // the log says it too
		}
		s.log.Warn("waiting for a majority of the voters; start the missing nodes", "missing", missing, "needed", needed, "portal", address)
	}
}

const waitingText = `
Waiting for:  %s
              Start at least %d more: the cluster needs a majority of its voters.
Portal:       %s (once there is a majority)
Lost nodes:   %soperate/repair.md

`

// findMissingVoters lists the voters that do not answer, and returns how many of them a majority needs.
func (s *Server) findMissingVoters(ctx context.Context) (list string, needed int) {
	members, err := s.node.ListMembers(ctx)
	if err != nil {
		return "", 0
	}
	var missing []string
	voters := 0
	for _, m := range members {
		if m.Suffrage != "voter" {
			continue
		}
		voters++
		if m.State == "unreachable" {
			missing = append(missing, m.ID+" at "+m.ClusterAddr)
		}
	}
	if len(missing) == 0 {
		return "", 0
	}
	return strings.Join(missing, ", "), voters/2 + 1 - (voters - len(missing))
}

// dialableURL returns the URL of the API. It replaces a host such as 0.0.0.0, which browsers refuse.
func (s *Server) dialableURL() string {
	host, port, _ := net.SplitHostPort(s.apiAddr())
	if !isEveryInterface(host) {
		return s.url
	}
	return strings.TrimSuffix(s.url, s.apiAddr()) + net.JoinHostPort("127.0.0.1", port)
}

// A start that takes longer than holdLogFor, or logs more than maxHeldLog bytes, shows its log at once.
const (
	holdLogFor = 10 * time.Second
	maxHeldLog = 64 << 10
)

// heldLog keeps the first lines of the log back, so that a terminal shows the welcome lines first. It drops
// nothing. It is safe for concurrent use.
type heldLog struct {
	mu       sync.Mutex
	to       io.Writer
	held     []byte
	released bool
}

// Write holds p back, or passes it on if the log has been released.
func (h *heldLog) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.released && len(h.held)+len(p) <= maxHeldLog {
		h.held = append(h.held, p...)
		return len(p), nil
	}
	h.releaseLocked()
	return h.to.Write(p)
}

// release writes the lines that were held back. Later lines pass at once. h may be nil.
func (h *heldLog) release() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.releaseLocked()
}

func (h *heldLog) releaseLocked() {
	if len(h.held) > 0 {
		_, _ = h.to.Write(h.held) // nowhere left to report a failing log
	}
	h.held = nil
	h.released = true
}

// holdLog holds the log of a --dev node on a terminal back until the node is ready. The caller must call the
// result when the node ends.
func (c *Config) holdLog() (release func()) {
	if !c.Dev || !c.Terminal || c.Stderr == nil {
		return func() {}
	}
	held := &heldLog{to: c.Stderr}
	c.heldLog = held
	c.Stderr = held
	timer := time.AfterFunc(holdLogFor, held.release)
	return func() {
		timer.Stop()
		held.release()
	}
}
