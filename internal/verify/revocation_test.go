package verify_test

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/internal/verify"
)

var kinds = []string{
	verify.KindToken, verify.KindGrant, verify.KindRoot, verify.KindClient, verify.KindSubject,
	verify.KindApplication, verify.KindKeyManager, verify.KindKey, verify.KindAPIKey, "unheard-of", "",
}

// TestCoversTokenAgreesWithModel compares revocation matching with its specification on random inputs. Every revocation
// that covers a token must also be found through the token's targets.
func TestCoversTokenAgreesWithModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		id := rapid.SampledFrom([]string{"", "a", "b"})
		c := verify.Claims{
			JTI: id.Draw(t, "jti"), Grant: id.Draw(t, "gid"), Root: id.Draw(t, "root"), RootClient: id.Draw(t,
				"root client"), ClientID: id.Draw(t, "client"), Subject: id.Draw(t, "sub"),
			Application: id.Draw(t, "app"), Issuer: id.Draw(t, "iss"), KeyID: id.Draw(t, "kid"), KeyManager: id.Draw(t, "key manager"),
			Own: rapid.Bool().Draw(t, "own"), Head: rapid.Uint64Range(0, 4).Draw(t, "head"), IssuedAt: rapid.Int64Range(0, 4).Draw(t, "iat"),
		}
		r := verify.Revocation{
			Seq: rapid.Uint64Range(0, 4).Draw(t, "seq"), IssuedBefore: rapid.Int64Range(0, 4).Draw(t, "issued before"),
			Issuer: id.Draw(t, "issuer"), Kind: rapid.SampledFrom(kinds).Draw(t, "kind"),
			Target: rapid.SampledFrom([]string{"", "a", "b", "resident"}).Draw(t, "target"),
		}

		claim := map[string]string{
			"token": c.JTI, "grant": c.Grant, "root": c.Root, "client": c.ClientID, "subject": c.Subject,
			"application": c.Application, "keymanager": c.KeyManager, "key": c.KeyID,
		}
		if c.KeyManager == "" {
			claim["keymanager"] = "resident"
		}
		named := claim[r.Kind] == r.Target || r.Kind == "token" && c.Root == r.Target || // revoking a token also revokes tokens exchanged from it
			r.Kind == "client" && c.RootClient == r.Target // the same applies to a client's tokens
		fitsIssuer := r.Issuer == c.Issuer
		if r.Issuer == "" {
			fitsIssuer = c.KeyManager == "" || c.KeyManager == "resident" || r.Kind == "keymanager"
		}
		meant := r.Target != "" && named && fitsIssuer
		before := r.IssuedBefore == 0 || c.IssuedAt <= r.IssuedBefore
		if c.Own && r.Kind != "key" {
			before = before && c.Head < r.Seq
		}
		require.Equal(t, meant && before, verify.CoversToken(r, &c), "%+v %+v", r, c)

		found := map[[2]string]bool{}
		verify.ForEachTarget(&c, func(kind, target string) bool {
			require.False(t, found[[2]string{kind, target}], "%q", kind)
			require.NotEmpty(t, target)
			found[[2]string{kind, target}] = true
			return true
		})

		want := map[[2]string]bool{{"token", c.Root}: true, {"client", c.RootClient}: true}
		for kind, target := range claim {
			want[[2]string{kind, target}] = true
		}
		maps.DeleteFunc(want, func(pair [2]string, _ bool) bool { return pair[1] == "" })
		if !maps.Equal(found, want) {
			t.Fatalf("Targets gives %v, want %v", found, want)
		}
	})
}

// TestKeyRevocationIgnoresForgedHead checks that a key revocation covers tokens with a forged head or no kid.
func TestKeyRevocationIgnoresForgedHead(t *testing.T) {
	t.Parallel()
	r := verify.Revocation{Seq: 100, Kind: verify.KindKey, Target: key(verify.ES256).ID}
	payload := strings.Replace(testPayload, "3.41", "3.18446744073709551615", 1)
	for name, h := range map[string]string{
		"with its kid": header(verify.ES256), "without kid": `{"alg":"ES256","typ":"at+jwt"}`,
	} {
		token, err := verify.Parse(mint(t, verify.ES256, h, payload))
		require.NoError(t, err)
		require.NoError(t, token.Verify(key(verify.ES256)))
		err = token.Check(expect())
		require.NoError(t, err)
		require.True(t, token.Claims.Own)
		assert.True(t, verify.CoversToken(r, &token.Claims), "%s: the token escapes by the head it names", name)
	}
}

// TestRevocationRacesWithIssue tests tokens issued concurrently with a revocation.
func TestRevocationRacesWithIssue(t *testing.T) {
	t.Parallel()
	const second = 1_700_000_000
	named := verify.Revocation{Seq: 100, Kind: verify.KindSubject, Target: "alice", IssuedBefore: second}
	whole := named
	whole.IssuedBefore = 0

	tests := []struct {
		name  string
		r     verify.Revocation
		own   bool
		head  uint64
		iat   int64
		cover bool
	}{
		{"minted 5 ms later in the same second by a node that has not seen it", named, true, 99, second, true},
		{"minted in the same second by a node that has seen it", named, true, 100, second, false},
		{"minted a second later by a lagging node, when issued_before is named", named, true, 99, second + 1, false},
		{"minted a year later by a lagging node, when it is not", whole, true, 99, second + 31_536_000, true},
		{"minted by a node whose clock lags but that has seen it", whole, true, 100, second - 3600, false},
		{"minted by a node further on", whole, true, 1000, second, false},
		{"a third party's token of the same second", named, false, 0, second, true},
		{"a third party's token of the next second", named, false, 0, second + 1, false},
		{"a third party's token without issued_before", whole, false, 0, second + 1, true},
		{"a third party's token without iat", named, false, 0, 0, true},
		{"a third party's token with a head of its own making", whole, false, 1 << 63, second + 1, true},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := verify.Claims{Subject: "alice", Own: tt.own, Head: tt.head, IssuedAt: tt.iat}
			if got := verify.CoversToken(tt.r, &c); got != tt.cover {
				t.Errorf("covered %v, want %v", got, tt.cover)
			}
		})
	}
}

// TestThirdPartyCannotWriteItselfAHead checks that the ev claim is trusted only for Keyraft's own issuers.
func TestThirdPartyCannotWriteItselfAHead(t *testing.T) {
	t.Parallel()
	payload := strings.Replace(testPayload, "3.41", "3.18446744073709551615", 1)
	token, err := verify.Parse(mint(t, verify.ES256, header(verify.ES256), payload))
	require.NoError(t, err)
	r := verify.Revocation{Seq: 42, Kind: verify.KindClient, Target: "orders"}
	assert.True(t, verify.CoversToken(r, &token.Claims), "a token that was only parsed escapes")
	e := expect()
	e.Own = false
	err = token.Check(e)
	require.NoError(t, err, "a foreign token escapes")
	assert.False(t, token.Claims.Own, "a foreign token escapes")
	assert.True(t, verify.CoversToken(r, &token.Claims), "a foreign token escapes")
	err = token.Check(verify.Expect{Own: true, Now: testNow})
	require.NoError(t, err, "a token of an issuer that was not compared counts as ours")
	assert.False(t, token.Claims.Own, "a token of an issuer that was not compared counts as ours")
	err = token.Check(expect())
	require.NoError(t, err, "our own later token is covered")
	assert.True(t, token.Claims.Own, "our own later token is covered")
	assert.False(t, verify.CoversToken(r, &token.Claims), "our own later token is covered")
}

func TestTargetsStopsAndDoesNotAllocate(t *testing.T) {
	c := verify.Claims{JTI: "j", Grant: "g", Root: "r", ClientID: "c", Subject: "s", Application: "a", Issuer: "i", KeyID: "k"}
	n := 0
	verify.ForEachTarget(&c, func(string, string) bool { n++; return n < 3 })
	assert.Equal(t, 3, n)
	want := rand.Uint64()
	revs := verify.Revocation{Seq: want, Kind: verify.KindKey, Target: "k"}
	allocs := testing.AllocsPerRun(100, func() {
		verify.ForEachTarget(&c, func(kind, target string) bool {
			n += len(kind) + len(target)
			return !verify.CoversToken(revs, &c) || n > 0
		})
	})
	assert.Zero(t, allocs)
}

func BenchmarkTargets(b *testing.B) {
	c := verify.Claims{JTI: "j", Grant: "g", Root: "r", ClientID: "c", Subject: "s", Application: "a", Issuer: "i", KeyID: "k"}
	n := 0
	b.ReportAllocs()
	for b.Loop() {
		verify.ForEachTarget(&c, func(_, target string) bool { n += len(target); return true })
	}
}
