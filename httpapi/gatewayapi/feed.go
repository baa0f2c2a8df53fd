package gatewayapi

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// The revocation feed is a gateway's poll in which the node makes the decisions that a gateway makes for itself.
// See docs/reference/revocation-feed.md and ADR 37.
const (
	feedPath = "/gateway/v1/feed"

	maxFeedWait   = 2 * time.Second
	minFeedBound  = time.Second
	maxFeedBound  = 24 * time.Hour
	maxLinger     = 366 * 24 * time.Hour
	minFollowerID = 16
	digestSize    = 16
)

// feedCursor says what a follower has. It needs no signature: a forged one harms only its sender, and Hash has a tag.
type feedCursor struct {
	Cluster string `json:"c"`
	Process string `json:"p"`
	// No node that is behind this position may answer.
	Epoch uint64 `json:"e"`
	Head  uint64 `json:"h"`
	Hash  string `json:"x"`
	// After is the event up to which it has the revocations. Whole means that it also has the issuers of Head.
	After   uint64 `json:"a"`
	Whole   bool   `json:"w"`
	Issuers []byte `json:"i"` // their digest
	MinExp  int64  `json:"m"` // the highest by which it may have dropped revocations
	MadeAt  int64  `json:"t"` // Unix milliseconds
}

func parseFeedCursor(text string) (cursor feedCursor, err error) {
	if text == "" {
		return cursor, nil
	}
	raw, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(raw, &cursor) != nil || cursor.Cluster == "" || cursor.After > cursor.Head {
		return feedCursor{}, badRequest("cursor", "send the cursor of the last response unchanged, or none to begin again")
	}
	return cursor, nil
}

type feedPage struct {
	Cursor  string          `json:"cursor"`
	Issuers json.RawMessage `json:"issuers,omitempty"`
	MinExp  int64           `json:"min_exp,omitempty"`
	FreshMS *int64          `json:"fresh_ms,omitempty"`

	revocations []byte // a JSON array, which the encoder would check again for each follower
}

type feedIssuer struct {
	Tenant string          `json:"tenant"`
	Keys   []string        `json:"keys"`
	JWKS   json.RawMessage `json:"jwks"`

	FormerUntil int64 `json:"former_until,omitempty"`
}

// identifyFollower authenticates a request to the feed, and reads which process sends it.
func (a *api) identifyFollower(c *fasthttp.RequestCtx) (who *caller, p process, values httpapi.Values, err error) {
	if who, err = a.authenticateRequest(c); err != nil {
		return nil, p, values, err
	}
	if values, err = httpapi.ParseQuery(c); err != nil {
		return nil, p, values, err
	}
	p = process{instance: values.Get("instance"), id: values.Get("process")}
	switch {
	case p.instance == "" || !isValidInstanceName(p.instance):
		err = badRequest("instance", "a name for receipts is needed: 1 to 64 letters, digits, '-', '_' and '.'")
	case len(p.id) < minFollowerID || !isValidInstanceName(p.id):
		err = badRequest("process", "a random ID is needed: 16 to 64 letters, digits, '-', '_' and '.'")
	}
	return who, p, values, err
}

// parsePromises reads what a follower says that receipts can rely on.
func parsePromises(p process, values httpapi.Values) (*pollRequest, error) {
	q := &pollRequest{process: p, declared: true}
	if kinds := strings.TrimSpace(values.Get("kinds")); kinds != "" {
		q.enforced = enforcedKinds("", kinds)
	}
	if q.enforced == "" {
		return nil, badRequest("kinds", "a list of %s, separated by commas", strings.ReplaceAll(revocationKinds, ",", ", "))
	}
	bound, err := strconv.ParseUint(values.Get("bound_ms"), 10, 32)
	if q.bound = time.Duration(bound) * time.Millisecond; err != nil || q.bound < minFeedBound || q.bound > maxFeedBound {
		return nil, badRequest("bound_ms", "a number of milliseconds from 1000 to 86400000 is needed, such as 30000")
	}
	switch text := values.Get("linger_ms"); text {
	case "":
	case "unbounded":
		q.linger = wire.Unbounded
	default:
		if q.linger, err = strconv.ParseInt(text, 10, 64); err != nil || q.linger < 0 || q.linger > maxLinger.Milliseconds() {
			return nil, badRequest("linger_ms", "a number of milliseconds up to a year is needed, or unbounded")
		}
	}
	return q, nil
}

// continueFrom gives the poll the cursor's position. A follower that has been away gets its answer at once.
func (q *pollRequest) continueFrom(cursor *feedCursor, now time.Time) {
	q.hasEpoch = cursor.Cluster != ""
	q.epoch = cursor.Epoch
	q.since = cursor.Head
	q.hash = cursor.Hash
	if cursor.Whole {
		q.confirmed = cursor.Head
		q.wait = min(maxFeedWait, q.bound/6) - max(now.Sub(time.UnixMilli(cursor.MadeAt)), 0)
	}
}

// handleFeed handles GET /gateway/v1/feed.
func (a *api) handleFeed(c *fasthttp.RequestCtx, _ *state.View) error {
	who, sender, values, err := a.identifyFollower(c)
	if err != nil {
		return err
	}
	q, err := parsePromises(sender, values)
	if err != nil {
		return err
	}

	cursor, err := parseFeedCursor(values.Get("cursor"))
	if err != nil {
		return err
	}
	if cursor.Process != sender.id { // a process that has only inherited a cursor must confirm nothing with it
		cursor = feedCursor{}
	}
	q.continueFrom(&cursor, a.Now())

	ctx := httpapi.Context(c)
	var age time.Duration
	if a.StateAge != nil { // first, so that the page and the sender's record are at least this recent
		age = a.StateAge(ctx, true)
	}
	v, err := a.awaitFeed(ctx, who, q, &cursor, c.RemoteIP().String())
	if err != nil {
		return err
	}
	page, err := a.readFeed(ctx, v, who, &cursor)
	if err != nil {
		return err
	}
	if cursor.Whole {
		page.FreshMS = new(max(q.bound-age, 0).Milliseconds())
	}

	cursor.Process = sender.id
	raw, err := json.Marshal(cursor)
	if err != nil {
		return err
	}
	page.Cursor = base64.RawURLEncoding.EncodeToString(raw)
	if err := httpapi.WriteJSON(c, fasthttp.StatusOK, page); err != nil {
		return err
	}

	body := c.Response.SwapBody(nil)
	c.Response.AppendBody(body[:len(body)-1])
	c.Response.AppendBodyString(`,"revocations":`)
	c.Response.AppendBody(page.revocations)
	c.Response.AppendBodyString("}")
	return nil
}

// awaitFeed records the follower and its confirmation, and returns the state from which to answer. It clears a
// cursor from which the log cannot go on.
func (a *api) awaitFeed(ctx context.Context, who *caller, q *pollRequest, cursor *feedCursor, addr string) (*state.View, error) {
	v, err := a.recentView(ctx)
	if err != nil {
		return nil, a.outdatedError(ctx)
	}
	if cluster := v.Cluster(); cursor.Cluster != "" && cursor.Cluster != cluster.GetId() {
		return nil, httpapi.NewProblem(fasthttp.StatusConflict, "conflict", "cursor", "it comes from another cluster; correct the list of nodes, or restart the service")
	}
	active, err := a.admitPoll(ctx, who, q, addr)
	if err != nil {
		return nil, err
	}
	defer active.done()
	v, err = a.awaitEvents(ctx, who, q, active)
	if _, ok := errors.AsType[needsSnapshotError](err); ok {
		*cursor = feedCursor{}
		return a.awaitEvents(ctx, who, &pollRequest{wantsAll: true}, active)
	}
	return v, err
}

// readFeed returns the page that follows the cursor, and moves the cursor past it.
func (a *api) readFeed(ctx context.Context, v *state.View, who *caller, cursor *feedCursor) (*feedPage, error) {
	who, err := who.recheckIn(v)
	if err != nil {
		return nil, err
	}
	log, err := v.OpenLog()
	if err != nil {
		return nil, a.outdatedError(ctx) // a restore has replaced the store
	}
	defer log.Close()

	minExp := max(a.Now().Unix(), log.Clock/1000) - wire.RevocationRetention
	if minExp+wire.RevocationRetention < cursor.MinExp { // the clock went back, so it has dropped revocations too early
		*cursor = feedCursor{}
	}

	page := &feedPage{}
	var errPage error
	page.revocations, errPage = a.nextRevocations(log, who, cursor)
	hash, errHash := a.hashAt(v, log.SpanAt, who, v.Head())
	if errPage != nil || log.Epoch != v.Epoch() {
		return nil, a.outdatedError(ctx)
	}

	cluster := v.Cluster()
	cursor.Cluster = cluster.GetId()
	cursor.Epoch = v.Epoch()
	cursor.Head = v.Head()
	cursor.Hash = hash
	cursor.After = min(cursor.After, v.Head()) // the log may be newer than the issuers
	cursor.MadeAt = a.Now().UnixMilli()
	if !cursor.Whole || errHash != nil {
		return page, errHash
	}

	key := deltaKey{epoch: v.Epoch(), head: v.Head(), tenants: strings.Join(who.tenants, "\x00"), kinds: "issuers " + cluster.GetIssuer()}
	issuers, err := a.deltas.get(ctx, key, func() ([]byte, error) { return a.encodeFeedIssuers(v, who) })
	if err != nil {
		return nil, err
	}
	if !slices.Equal(cursor.Issuers, issuers[:digestSize]) {
		cursor.Issuers = issuers[:digestSize]
		page.Issuers = issuers[digestSize:]
	}
	page.MinExp = minExp
	cursor.MinExp = max(minExp, cursor.MinExp)
	return page, nil
}

// encodeFeedIssuers returns a digest, followed by the JSON of the issuers whose tokens the follower may accept.
func (a *api) encodeFeedIssuers(v *state.View, who *caller) ([]byte, error) {
	listed, err := a.listIssuers(v, who)
	if err != nil {
		return nil, err
	}
	byName := map[string]feedIssuer{}
	for _, iss := range slices.DeleteFunc(listed, func(iss gatewayform.Issuer) bool { return iss.Disabled }) {
		var set struct{ Keys []struct{ Kid string } }
		if err := json.Unmarshal(iss.JWKS, &set); err != nil {
			return nil, err
		}
		entry := feedIssuer{Tenant: iss.Tenant, Keys: []string{}, JWKS: iss.JWKS}
		for _, key := range set.Keys {
			entry.Keys = append(entry.Keys, key.Kid)
		}
		if entry.FormerUntil = iss.FormerKeysUntil; entry.FormerUntil != 0 {
			entry.Keys = append(entry.Keys, formerKeyID(iss.FormerKeys, iss.FormerKeysUntil))
		}
		byName[iss.Issuer] = entry
		for _, name := range iss.FormerIssuers {
			if _, isTaken := byName[name]; !isTaken {
				byName[name] = entry
			}
		}
	}
	text, err := json.Marshal(byName)
	sum := sha256.Sum256(text)
	return slices.Concat(sum[:digestSize], text), err
}

// handleLeaveFeed handles DELETE /gateway/v1/feed, with which a follower signs off.
func (a *api) handleLeaveFeed(c *fasthttp.RequestCtx, _ *state.View) error {
	who, sender, _, err := a.identifyFollower(c)
	if err != nil {
		return err
	}
	return httpapi.NoContentOr(c, a.signOff(httpapi.Context(c), sender.newRecord(who.gateway, state.InstanceSignedOff), nil))
}
