package grants

import (
	"cmp"
	"container/list"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

const (
	// maxRecentTokens is how many tokens a node remembers for each agent.
	maxRecentTokens = 50
	// maxActivityBytes limits the memory for all agents. The agent that was idle longest is forgotten first.
	maxActivityBytes = 16 << 20
	// MaxReportedTokens limits the tokens in one ActivityReport.
	MaxReportedTokens = 500
	// maxShownText limits the scope and each audience of a remembered token, in bytes.
	maxShownText = 256
	// maxShownAudiences limits the audiences of a remembered token.
	maxShownAudiences = 4
)

// IssuedToken describes an access token in which an agent took part. It does not contain the token.
type IssuedToken struct {
	At        int64    // Unix milliseconds
	Seq       uint64   // counts the tokens that its node has remembered, and so orders those of one millisecond
	GrantType string   // "" at the authorization endpoint
	ID        string   // jti
	Parent    string   // jti of the subject token, if it was exchanged from one of this server
	ClientID  string   // an agent, or a client that exchanged an agent's token
	Subject   string   // sub
	Scope     string   // may be shortened, like Audience
	Audience  []string // aud
	Expires   int64    // Unix seconds

	// The other revocation targets of the token.
	Head                                 uint64
	Grant, Root, RootClient, Application string
	DerivedFrom                          []string

	isIDJAG bool // another server accepts it, so it has no tree that an administrator here could stop
}

// ToClaims returns the claims by which the token can be revoked.
func (t *IssuedToken) ToClaims() *verify.Claims {
	return &verify.Claims{
		JTI: t.ID, ClientID: t.ClientID, Subject: t.Subject, IssuedAt: t.At / 1000, Head: t.Head,
		Grant: t.Grant, Root: t.Root, RootClient: t.RootClient, Application: t.Application, DerivedFrom: t.DerivedFrom,
	}
}

// estimateBytes returns about how much memory t takes.
func (t *IssuedToken) estimateBytes() int {
	const fixed, each = 512, 16 // the struct with its IDs, and a string's header
	size := fixed + len(t.ClientID) + len(t.Subject) + len(t.Scope)
	for _, list := range [...][]string{t.Audience, t.DerivedFrom} {
		for _, item := range list {
			size += each + len(item)
		}
	}
	return size
}

// AgentKey identifies an agent within a tenant. Since is the creation time of its agent record, so that a new
// agent does not inherit the activity of a deleted one.
type AgentKey struct {
	ID    string
	Since int64
}

// KeyOfAgent returns the AgentKey of the agent c.
func KeyOfAgent(c *state.Client) AgentKey { return AgentKey{c.GetId(), c.GetAgent().GetCreatedAt()} }

// ActivityQuery asks a node what some agents of a tenant did.
type ActivityQuery struct {
	Tenant string
	Agents []AgentKey
	Recent bool // also fill in ActivityReport.Recent
}

// ActivityReport answers an ActivityQuery. Its tokens are shared and must not be modified.
type ActivityReport struct {
	Last   map[string]*IssuedToken // the latest token of each agent, by client ID
	Recent []*IssuedToken          // the latest tokens of all these agents, newest first
}

// Merge adds the report of another node to r.
func (r *ActivityReport) Merge(other *ActivityReport) {
	if r.Last == nil {
		r.Last = map[string]*IssuedToken{}
	}
	for id, t := range other.Last {
		if known := r.Last[id]; known == nil || compareAge(t, known) < 0 {
			r.Last[id] = t
		}
	}
	r.Recent = keepNewest(append(r.Recent, other.Recent...))
}

// compareAge orders tokens newest first, and alike on every node.
func compareAge(a, b *IssuedToken) int {
	return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(b.Seq, a.Seq), cmp.Compare(b.ID, a.ID))
}

func keepNewest(all []*IssuedToken) []*IssuedToken {
	slices.SortFunc(all, compareAge)
	return all[:min(len(all), MaxReportedTokens)]
}

// Activity remembers the latest tokens that this node issued to agents, or in exchange for their tokens. It
// lives only in memory, so it costs no Raft write. It is no audit log: a restart empties it.
//
// The zero value is ready to use. It is safe for concurrent use.
type Activity struct {
	mu     sync.Mutex
	agents map[activityKey]*list.Element
	order  list.List // of *agentActivity; the most recently active agent is first
	bytes  int
	added  uint64
}

type activityKey struct {
	tenant string
	AgentKey
}

type agentActivity struct {
	key    activityKey
	last   *IssuedToken   // the latest token whose client is the agent
	recent []*IssuedToken // oldest first
	bytes  int
}

// record remembers the token that the request x has just got. a may be nil.
func (a *Activity) record(v *state.View, x *tokenRequest, now time.Time) {
	if a == nil {
		return
	}
	// Strings from the request may share memory with its buffer, or keep a whole token alive.
	c := &x.claims
	t := &IssuedToken{
		At: now.UnixMilli(), ID: x.issuedID, Parent: strings.Clone(x.out.exchangedID), ClientID: c.ClientID,
		Subject: strings.Clone(c.Subject), Scope: shorten(c.Scope), Expires: c.Expires, Head: v.Head(),
		Grant: strings.Clone(c.Grant), Root: strings.Clone(c.Root), RootClient: strings.Clone(c.RootClient),
		Application: c.Application, DerivedFrom: c.DerivedFrom,
	}
	if x.in.Form != nil {
		t.GrantType = shorten(x.in.Form.Get("grant_type"))
	}
	for _, audience := range c.Audience[:min(len(c.Audience), maxShownAudiences)] {
		t.Audience = append(t.Audience, shorten(audience))
	}
	a.add(activityKey{c.Tenant, KeyOfAgent(x.out.agent)}, t)
}

// recordIDJAG remembers an ID-JAG as the latest token of the agent that has just got it. a may be nil.
func (a *Activity) recordIDJAG(agent *state.Client, c *tokens.IDJAGClaims, now time.Time) {
	if a == nil || agent == nil {
		return
	}
	a.add(activityKey{c.Tenant, KeyOfAgent(agent)}, &IssuedToken{
		At: now.UnixMilli(), GrantType: string(oauth.GrantTokenExchange), ID: c.ID, ClientID: agent.GetId(), Subject: strings.Clone(c.Subject),
		Scope: shorten(c.Scope), Audience: []string{shorten(c.Audience)}, Expires: c.Expires, isIDJAG: true,
	})
}

// shorten returns a copy of the ASCII text with at most maxShownText bytes and an ellipsis.
func shorten(text string) string {
	if len(text) > maxShownText {
		return text[:maxShownText] + "…"
	}
	return strings.Clone(text)
}

func (a *Activity) add(key activityKey, t *IssuedToken) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.added++
	t.Seq = a.added

	if a.agents == nil {
		a.agents = map[activityKey]*list.Element{}
	}
	element := a.agents[key]
	if element == nil {
		element = a.order.PushFront(&agentActivity{key: key})
		a.agents[key] = element
	}
	a.order.MoveToFront(element)

	entry := element.Value.(*agentActivity)
	if t.ClientID == key.ID {
		entry.last = t
	}

	added := t.estimateBytes()
	if len(entry.recent) == maxRecentTokens {
		added -= entry.recent[0].estimateBytes()
		entry.recent = slices.Delete(entry.recent, 0, 1)
	}
	entry.recent = append(entry.recent, t)
	entry.bytes += added
	a.bytes += added

	for a.bytes > maxActivityBytes {
		idle := a.order.Remove(a.order.Back()).(*agentActivity)
		delete(a.agents, idle.key)
		a.bytes -= idle.bytes
	}
}

// Report returns what this node remembers of the agents in query.
func (a *Activity) Report(query *ActivityQuery) *ActivityReport {
	r := &ActivityReport{Last: map[string]*IssuedToken{}}
	a.mu.Lock()
	for _, agent := range query.Agents {
		element := a.agents[activityKey{query.Tenant, agent}]
		if element == nil {
			continue
		}
		entry := element.Value.(*agentActivity)
		if entry.last != nil {
			last := *entry.last
			last.DerivedFrom = nil // keeps the report for a thousand agents small
			r.Last[agent.ID] = &last
		}
		if query.Recent {
			r.Recent = append(r.Recent, entry.recent...)
		}
	}
	a.mu.Unlock()
	r.Recent = keepNewest(slices.DeleteFunc(r.Recent, func(t *IssuedToken) bool { return t.isIDJAG }))
	return r
}
