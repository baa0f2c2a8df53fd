package adminapi

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

const (
	// passLifetime is how long a watchPass is valid, and so how long a portal page can outlive its node.
	passLifetime = 15 * time.Minute
	passLabel    = "pass to watch the cluster\x00"

	// maxWatching limits the metrics streams on one node, because each polls all nodes every second. Streams
	// with and without a pass are counted separately.
	maxWatching = 64
)

// watchPass is a short-lived credential that lets the portal stream the cluster's status from any node. The
// portal's session cookie works at only one node, so the portal needs the pass if that node fails
// (ADR 54).
type watchPass struct {
	Of   string `json:"o"`           // access.Caller.ID of the holder, who must remain a cluster operator
	By   string `json:"c,omitempty"` // client ID, if the holder is a user
	User string `json:"u,omitempty"` // user ID
	Ends int64  `json:"e"`           // expiry in Unix seconds

	Session string `json:"s,omitempty"` // see httpapi.Session.ID

	// A user's pass ends with the access token that she got it for. These are that token's claims.
	DerivedFrom []string `json:"d,omitempty"`
	Head        uint64   `json:"h,omitempty"`
	IssuedAt    int64    `json:"i,omitempty"`
}

// createPass handles POST /admin/v1/cluster/passes. It issues a short-lived credential for streaming the
// cluster's status from any node.
func (a *api) createPass(r *request) error {
	p := watchPass{Of: r.caller.ID, Ends: a.Now().Add(passLifetime).Unix(), Session: r.presented.Session}
	if _, err := httpapi.AccessToken(r.RequestCtx); err != nil { // the session has just ended, so the pass would lack its ID
		return err
	}

	if r.caller.User != nil {
		p.By = r.caller.Token.ClientID
		p.User = r.caller.User.GetId()
		token := r.caller.Token.Claims
		var heir verify.Claims
		heir.InheritTargets(token)
		p.DerivedFrom = heir.DerivedFrom
		p.Head = token.Head
		p.IssuedAt = token.IssuedAt
		// The revocation of one token expires with it. The portal's token never leaves its cookie, and ends with its grant.
		if p.By != oauth.PortalClient {
			p.Ends = min(p.Ends, token.Expires)
		}
	}

	plain, err := json.Marshal(p)
	if err != nil {
		return err
	}
	sealed, err := a.sealer.Seal(r.view, passLabel, plain)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusCreated, struct {
		Pass      string `json:"pass"`
		ExpiresAt int64  `json:"expires_at"`
	}{sealed, p.Ends})
}

// isValidPass reports whether text is an unexpired credential for watching the cluster's status, and its
// holder is still a cluster operator.
func (a *api) isValidPass(v *state.View, text string) (bool, error) {
	plain, err := a.sealer.Open(v, passLabel, text)
	if err != nil {
		return false, err
	}
	var p watchPass
	if plain == nil || json.Unmarshal(plain, &p) != nil || a.Now().Unix() >= p.Ends {
		return false, nil
	}

	if p.User != "" {
		revoked := tokens.IsRevoked(v, tokens.DefaultTenant, &verify.Claims{DerivedFrom: p.DerivedFrom, Head: p.Head, IssuedAt: p.IssuedAt})
		return !revoked && grants.IsOperator(v, p.By, p.User), nil
	}
	if p.Session != "" {
		if hasEnded, err := v.IsConsumed(state.GlobalTenant, httpapi.EndedSessionKind, p.Session); hasEnded || err != nil {
			return false, err
		}
	}

	found := false
	v.AdminTokens(func(_ [32]byte, t *state.AdminToken) {
		if !found && "token "+t.GetId() == p.Of && t.GetTenant() == "" {
			found = t.GetExpiresAt() == 0 || a.Now().UnixMilli() < t.GetExpiresAt()
		}
	})
	return found, nil
}

// watchRoute returns the route for POST /admin/v1/cluster/watch, which streams the cluster's status to admin
// portal pages loaded from other nodes. The caller authenticates with a short-lived credential in the form
// field "pass", which avoids a CORS preflight. Cookies and the Authorization header are ignored.
func (a *api) watchRoute() httpapi.Route {
	return httpapi.Route{
		Method: "POST", Path: clusterPath + "/watch", Class: httpapi.Admin, NoView: true,
		Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
			if err := httpapi.CheckAdminNetwork(c); err != nil {
				return err
			}
			r := &request{RequestCtx: c, ctx: httpapi.Context(c)}
			v, err := access.AwaitView(r.ctx, a.View, state.Stale)
			if err != nil {
				return err
			}

			if origin := string(c.Request.Header.Peek(fasthttp.HeaderOrigin)); origin != "" {
				if !slices.Contains(a.Origins(v), origin) {
					return oauth.AccessDenied.With("browser requests are accepted only from pages of this cluster's own nodes").WithStatus(fasthttp.StatusForbidden)
				}
				c.Response.Header.Set(fasthttp.HeaderAccessControlAllowOrigin, origin)
				c.Response.Header.Set(fasthttp.HeaderVary, fasthttp.HeaderOrigin)
			}

			form, err := httpapi.ParseForm(c)
			if err != nil {
				return err
			}
			pass := form.Get("pass")
			switch ok, err := a.isValidPass(v, pass); {
			case err != nil:
				return err
			case !ok:
				return oauth.InvalidToken.With("the pass is invalid or expired; get a new one")
			}

			_ = r.SetWriteDeadline(time.Now().Add(2 * defaultMetricsEvents * time.Second)) // allow time for the whole stream
			return a.streamMetrics(r, defaultMetricsEvents, a.passSlots, func(v *state.View) bool {
				ok, err := a.isValidPass(v, pass)
				return err == nil && ok
			})
		},
	}
}
