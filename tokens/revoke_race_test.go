package tokens_test

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tokens"
)

// TestLifetimeRaisedWhileRevoking raises a client's lifetime and issues a token between preparing and
// committing a revocation. The revocation must outlast that token, even when retried with an Idempotency-Key.
func TestLifetimeRaisedWhileRevoking(t *testing.T) {
	t.Parallel()
	const day = 86_400
	for name, target := range map[string]tokens.Target{"client": {ClientID: "orders"}, "subject": {Subject: "orders"}} {
		for _, keyed := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				k := newTokenEnv(t, tokens.KeyJobConfig{})
				k.addKeys(t, "ES256")
				client := k.addClient(t, &state.Client{Id: "orders"})

				var token string
				lost := keyed
				revoker, err := tokens.NewRevoker(k.intro, k.View, func(ctx context.Context, c command.Command) (command.Result, error) {
					if token == "" {
						k.must(t, &command.PutClient{
							Expect: client.GetGeneration(), Client: &state.Client{Tenant: "default", Id: "orders", AccessTokenLifetime: day},
						})
						claims := k.claims("orders")
						claims.Expires = k.now().Unix() + day
						token = k.mustMintJWT(t, claims)
					}
					result, err := k.Propose(ctx, c)
					if lost {
						lost = false
						return command.Result{}, command.ErrOutcomeUnknown
					}
					return result, err
				})
				require.NoError(t, err)

				ctx := context.Background()
				if keyed {
					ctx = command.WithKey(ctx, command.Key{1, 2, 3}, [8]byte{4})
				}
				v := k.view()
				_, err = revoker.RevokeTarget(ctx, v, "default", &target)
				if keyed && err != nil {
					_, err = revoker.RevokeTarget(ctx, k.view(), "default", &target)
				}
				require.NoError(t, err)

				for range 23 {
					k.advanceClock(time.Hour)
					k.must(t, &command.Expire{UpTo: math.MaxInt64, Limit: 100})
					a, err := k.intro.Introspect(k.view(), &tokens.Caller{}, token)
					require.NoError(t, err)
					require.False(t, a.Active)
				}
			})
		}
	}
}
