package core

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/verify"
)

type vectorResponse struct {
	Revocations json.RawMessage
	Issuers     map[string]struct {
		Tenant string
		Keys   []string
	}
	MinExp  int64  `json:"min_exp"`
	FreshMS *int64 `json:"fresh_ms"`
}

type vectorStep struct {
	Response *vectorResponse
	Checks   []struct {
		Name, Verdict string
		Header        map[string]string
		Claims        map[string]any
	}
}

// TestFeedVectors holds the gateway to the verdicts of the revocation feed. It polls in its own way, so each response
// reaches it as the key document and the snapshot that say the same.
func TestFeedVectors(t *testing.T) {
	t.Parallel()
	raw, err := os.ReadFile("../../../sdk/testdata/revocation-feed.json")
	require.NoError(t, err)
	var vectors struct {
		Now   int64
		Cases []struct {
			Name  string
			Steps []vectorStep
		}
	}
	require.NoError(t, json.Unmarshal(raw, &vectors))
	require.NotEmpty(t, vectors.Cases)
	for _, c := range vectors.Cases {
		t.Run(c.Name, func(t *testing.T) { runVectorSteps(t, time.Unix(vectors.Now, 0), c.Steps) })
	}
}

func runVectorSteps(t *testing.T, now time.Time, steps []vectorStep) {
	verdicts := map[Reason]string{
		"": "ok", NotSynced: "stale", UnknownIssuer: "untrusted", UnknownKey: "untrusted", WrongType: "malformed",
	}

	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	g, err := New(Config{
		Nodes: []string{"http://127.0.0.1:1"}, Credential: func(context.Context) (string, error) { return "x", nil }, Audience: []string{"api"},
		Clock: Clock{Now: func() time.Time { return now }, Boot: func() time.Duration { return time.Hour }},
	})
	require.NoError(t, err)
	encode := func(v any) string {
		text, err := json.Marshal(v)
		require.NoError(t, err)
		return base64.RawURLEncoding.EncodeToString(text)
	}

	for _, step := range steps {
		if step.Response != nil {
			step.Response.applyTo(t, g, public)
		}
		for _, check := range step.Checks {
			check.Header["alg"], check.Claims["aud"] = "EdDSA", "api"
			text := encode(check.Header) + "." + encode(check.Claims)
			token := text + "." + base64.RawURLEncoding.EncodeToString(ed25519.Sign(private, []byte(text)))

			refusal := &Refusal{}
			if _, err := g.Validate(t.Context(), Request{Token: token}); err != nil {
				require.ErrorAs(t, err, &refusal)
			}
			assert.Equal(t, check.Verdict, cmp.Or(verdicts[refusal.Reason], string(refusal.Reason)), check.Name)
		}
	}
}

func (r *vectorResponse) applyTo(t *testing.T, g *Gateway, public ed25519.PublicKey) {
	if r.Issuers != nil {
		byTenant := map[string]wire.Issuer{}
		for _, name := range slices.Sorted(maps.Keys(r.Issuers)) {
			var keys []verify.Key
			for _, id := range r.Issuers[name].Keys {
				keys = append(keys, verify.Key{ID: id, Alg: verify.EdDSA, Public: public})
			}
			tenant := r.Issuers[name].Tenant
			names := append(byTenant[tenant].FormerIssuers, name)
			byTenant[tenant] = wire.Issuer{Tenant: tenant, Issuer: name, FormerIssuers: names, JWKS: verify.AppendJWKS(nil, keys)}
		}
		require.NoError(t, g.setKeys(&wire.Keys{Issuers: slices.Collect(maps.Values(byTenant))}))
	}

	d, err := wire.ParseJSON(fmt.Appendf(nil, `{"epoch":1,"head":%d,"items":%s}`, uint64(1)<<50, r.Revocations))
	require.NoError(t, err)
	require.NoError(t, g.apply(d, new(uint64)))
	if r.FreshMS == nil {
		return
	}

	var at snapshotInfo
	at.Epoch = d.Epoch
	at.Head = d.Head
	at.made = r.MinExp + wire.RevocationRetention - 1 // the last second in which a token that expired at min_exp passes
	require.NoError(t, g.installSnapshot(at, newRevset(), nil))
	age := g.cfg.MaxStaleness - time.Duration(*r.FreshMS-1)*time.Millisecond
	g.markFresh(g.process.current.Load(), g.cfg.Clock.readInstant().minus(age))
}
