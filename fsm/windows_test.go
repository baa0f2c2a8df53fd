package fsm

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestRestoresRevokeOnlyWhatTheyLose runs sequences of backups and restores. A token must be revoked exactly
// if a restore went back to before its issuance, or if an operator revoked it.
func TestRestoresRevokeOnlyWhatTheyLose(t *testing.T) {
	t.Parallel()
	// "A" and "B" take a backup, and "a" and "b" restore it. "t" revokes the tenant, and "c" the client.
	// "+" issues a token that is valid in the end, and "-" one that is revoked.
	for _, steps := range []string{
		"+A-a+B-b+",
		"+A-a+B-b-b+",
		"+A-a-B-b-a+",
		"+A-B-a-b+",
		"+A-a+B-b+A-a+",
		"-t+A-a+",
		"-c+A-a-a+",
		"-A-a-t+B-b+",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			type token struct {
				step int
				head uint64
				iat  int64
			}
			n := newBootedNode(t)
			backups := map[rune][]byte{}
			var tokens []token
			for i, step := range steps {
				n.now += 10_000
				n.must(&command.TermStart{})
				switch step {
				case 'A', 'B':
					backups[step+'a'-'A'] = n.snapshot()
				case 'a', 'b':
					p := n.plan()
					p.Clock = n.now
					n.mustRestore(bytes.NewReader(mustRewrite(t, backups[step], p)))
				case 't':
					n.must(revocation("keymanager", "resident", 0, seconds(9000)))
				case 'c':
					n.must(revocation("client", "app", 0, seconds(9000)))
				default:
					tokens = append(tokens, token{i, n.View().Head(), n.now / 1000})
				}
			}
			v := n.View()
			for _, k := range tokens {
				_, byTenant := v.IsRevoked("default", "", "keymanager", "resident", k.head, k.iat)
				_, byClient := v.IsRevoked("default", "", "client", "app", k.head, k.iat)
				assert.Equal(t, steps[k.step] == '-', byTenant || byClient, "the token of step %d is revoked", k.step)
			}
			assert.NoError(t, v.CheckMemory())
			n.now += 86_400_000
			n.must(&command.Expire{UpTo: n.now, Limit: 100})
			assert.NoError(t, n.View().EachRevocation("keymanager", func(e *state.Event) { t.Errorf("%v never expires", e) }))
		})
	}
}
