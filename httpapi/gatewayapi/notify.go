package gatewayapi

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

// maxTarget is the maximum length of a revocation target in bytes. The target is part of a storage key.
const maxTarget = 1024

// handleNotify handles POST /internal/data/v1/notify, where a key manager reports a revocation. It revokes
// only tokens of the key manager that the credential belongs to. The header X-WSO2-KEY-MANAGER and the tenantDomain
// are the sender's own names, and are ignored. It responds after the commit, and repeating the request changes nothing.
func (a *api) handleNotify(c *fasthttp.RequestCtx, v *state.View, manager *state.KeyManager) error {
	n := new(notice)
	d := json.NewDecoder(bytes.NewReader(c.PostBody()))
	if err := d.Decode(n); err != nil || d.More() {
		return badRequest("", "the body must be one JSON object, as WSO2's notifiers send it")
	}
	for _, h := range manager.GetTokenHandling() {
		if (match.Handling{Kind: h.GetKind(), Value: h.GetValue()}).MatchesToken(n.AccessToken) {
			n.TokenType = "" // an opaque token must not be published as a jti
		}
	}

	r, err := n.toRevocation(a.Now())
	if r == nil || err != nil {
		return a.writeNotifyResult(c, err)
	}
	if len(r.GetTarget()) > maxTarget {
		return badRequest("type", "the target of a %s must have at most 1024 bytes", n.Type)
	}

	r.Tenant = manager.GetTenant()
	if manager.GetName() != match.Resident {
		r.KeyManager = manager.GetName()
		r.Signalled = true // its clock may be ahead
	} else if r.GetTargetKind() != verify.KindToken {
		r.ExpiresAt = a.TokensEnd(v, r.GetTenant())
	}

	ctx := authz.WithPrincipal(httpapi.Context(c), authz.Principal{Power: authz.Notify, Tenant: r.GetTenant(), KeyManager: r.GetKeyManager()})
	ctx = audit.WithOrigin(ctx, audit.Origin{
		Tenant: r.GetTenant(), Actor: "key manager " + manager.GetName(),
		Address: httpapi.ClientIP(c), Request: httpapi.RequestID(c), Counted: true,
	})
	return a.writeNotifyResult(c, a.Propose.Commit(ctx, r))
}

var errNotifier = oauth.InvalidToken.With("the credential is not known; create a notify credential for the key manager")

// withNotifier authenticates a key manager that reports revoked tokens, and then calls serve. Before it
// rejects an unknown credential, it looks again in the cluster's latest state.
func (a *api) withNotifier(serve func(*fasthttp.RequestCtx, *state.View, *state.KeyManager) error) routeHandler {
	return func(c *fasthttp.RequestCtx, _ *state.View) error {
		passwordAsToken(c)
		credential, err := httpapi.BearerToken(c)
		if err != nil {
			return err
		}

		ctx := httpapi.Context(c)
		for _, view := range []func(context.Context) (*state.View, error){a.recentView, a.linearizableView} {
			v, err := view(ctx)
			if err != nil {
				return oauth.TemporarilyUnavailable.With("this node cannot confirm that its state is up to date; use another node").WithRetryAfter(1)
			}
			m, err := a.findNotifier(v, credential)
			if err != nil {
				return err
			}
			if m != nil {
				return serve(c, v, m)
			}

			gw, err := a.auth.findCaller(v, credentials{token: credential})
			if err != nil {
				return err
			}
			if gw != nil {
				return errReadOnly
			}
		}
		return errNotifier
	}
}

var errReadOnly = httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "", "a gateway's credential is read-only; create a notify credential for the key manager")

// findNotifier returns the key manager that reports revocations with this credential, or nil. Reports count even while
// its tenant is suspended, because the tokens would be valid again afterwards.
func (a *api) findNotifier(v *state.View, credential string) (*state.KeyManager, error) {
	m := access.NotifyKeyManager(v, credential)
	if t := v.Tenant(m.GetTenant()); m == nil || t.GetDeletion() != nil || len(m.GetNotifyCredential()) == 0 {
		return nil, nil //nolint:nilnil // as it says
	}
	matches := 0
	err := a.Shared.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		hash := seal.Hash(key, []byte(credential))
		matches |= subtle.ConstantTimeCompare(hash[:], m.GetNotifyCredential())
		return true
	})
	if matches != 1 {
		m = nil
	}
	return m, err
}

// writeNotifyResult returns err if it is not nil, and otherwise sends the success response that WSO2's
// notifiers expect.
func (a *api) writeNotifyResult(c *fasthttp.RequestCtx, err error) error {
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, map[string]string{"status": "SUCCESS"})
}

// toRevocation converts the notice to a revocation command. It returns nil if no gateway accepts the token any more.
func (n *notice) toRevocation(now time.Time) (*command.Revoke, error) {
	r := new(command.Revoke)
	switch n.Type {
	case "token_revocation":
		end, ok := parseTimestamp(n.ExpiryTime)
		if n.AccessToken == "" || !ok {
			return nil, badRequest("accessToken", "a token_revocation needs accessToken and expiryTime, in milliseconds")
		}
		if !tokens.IsRevocable(end, now.Unix()) {
			return nil, nil
		}
		r.ExpiresAt = min(tokens.RevocationEnd(end, now.Unix()), state.KeptForGood)
		r.TargetKind = verify.KindToken
		r.Target = wire.TokenTarget(n.AccessToken)
		if _, err := verify.ParseAnyAlgorithm(n.AccessToken); err != nil && strings.EqualFold(n.TokenType, "JWT") {
			r.Target = n.AccessToken // most notifiers send only the jti of a JWT
		}
		return r, nil
	case "consumer_app_revocation_event":
		r.TargetKind = verify.KindClient
		r.Target = n.ConsumerKey
	case "subject_entity_revocation_event":
		r.TargetKind = verify.KindSubject
		r.Target = n.EntityID
	default:
		return nil, badRequest("type", "token_revocation, consumer_app_revocation_event or subject_entity_revocation_event")
	}

	at, ok := parseTimestamp(n.Revoked)
	if r.GetTarget() == "" || !ok {
		return nil, badRequest("type", "a %s needs consumerKey or entityId, and revocationTime, in milliseconds", n.Type)
	}
	r.IssuedBefore = at // the state machine limits it
	return r, nil
}

// parseTimestamp converts a Unix time in milliseconds to seconds. A value below 1e11 is taken to be in
// seconds already. It returns false unless n is a positive integer.
func parseTimestamp(n json.Number) (int64, bool) {
	ms, err := n.Int64()
	if err != nil || ms <= 0 {
		return 0, false
	}
	if ms < 1e11 {
		return ms, true
	}
	return ms / 1000, true
}

// notice is a revocation event sent by a WSO2 notifier. Other fields of the event are ignored.
type notice struct {
	Type        string      `json:"type"`
	AccessToken string      `json:"accessToken"` // jti of a JWT, or the opaque token
	TokenType   string      `json:"tokenType"`
	ExpiryTime  json.Number `json:"expiryTime"` // Unix milliseconds, like Revoked
	ConsumerKey string      `json:"consumerKey"`
	EntityID    string      `json:"entityId"`
	Revoked     json.Number `json:"revocationTime"`
}
