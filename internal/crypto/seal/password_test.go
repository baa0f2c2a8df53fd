package seal

import (
	"context"
	"encoding/base64"
	"errors"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/argon2"
)

func mustPasswordPool(t *testing.T, slots, queue int) *Passwords {
	t.Helper()
	p, err := NewPasswords(slots, queue, PasswordCost{})
	require.NoError(t, err)
	return p
}

func poolLoad(p *Passwords) int {
	n, _ := p.Load()
	return n
}

func TestPasswordsHashAndVerify(t *testing.T) {
	t.Parallel()
	p := mustPasswordPool(t, 1, 0)
	stored, err := p.Hash(t.Context(), "a", "correct horse")
	require.NoError(t, err)
	if !strings.HasPrefix(stored, "$argon2id$v=19$m=19456,t=2,p=1$") {
		t.Errorf("stored %q, want 19 MiB, t=2, p=1", stored)
	}
	for password, want := range map[string]bool{
		"correct horse": true, "Correct horse": false, "": false, strings.Repeat("x", maxPassword+1): false,
	} {
		ok, _, err := p.Verify(t.Context(), "a", stored, password)
		assert.NoError(t, err)
		assert.Equal(t, want, ok, "a password of %d bytes", len(password))
	}
	again, _ := p.Hash(t.Context(), "a", "correct horse")
	assert.NotEqual(t, stored, again, "two hashes of one password are equal: the salt is not random")
	for _, bad := range []string{"", strings.Repeat("x", maxPassword+1)} {
		if _, err := p.Hash(t.Context(), "a", bad); !errors.Is(err, ErrPassword) {
			t.Errorf("hash of %d bytes: error %v, want ErrPassword", len(bad), err)
		}
	}
}

// TestPasswordsVerifiesForeignHash checks that a hash is verified with its own parameters until it is
// rehashed.
func TestPasswordsVerifiesForeignHash(t *testing.T) {
	t.Parallel()
	salt := []byte("0123456789abcdef")
	raw := base64.RawStdEncoding
	stored := "$argon2id$v=19$m=64,t=3,p=2$" + raw.EncodeToString(salt) + "$" +
		raw.EncodeToString(argon2.IDKey([]byte("pw"), salt, 3, 64, 2, 24))
	p := mustPasswordPool(t, 1, 0)
	ok, fresh, err := p.Verify(t.Context(), "a", stored, "pw")
	require.NoError(t, err, "verify: %q", fresh)
	require.True(t, ok, "verify")
	require.True(t, p.NeedsRehash(stored), "verify")
	require.False(t, p.NeedsRehash(fresh), "verify: %q", fresh)
	ok, again, err := p.Verify(t.Context(), "a", fresh, "pw")
	require.NoError(t, err, "the fresh hash")
	require.True(t, ok, "the fresh hash")
	assert.Empty(t, again, "the fresh hash")
	ok, fresh, err = p.Verify(t.Context(), "a", stored, "px")
	require.NoError(t, err, "a wrong password")
	assert.False(t, ok, "a wrong password")
	assert.Empty(t, fresh, "a wrong password")
}

func TestPasswordsRefuseUnusableHashes(t *testing.T) {
	t.Parallel()
	p := mustPasswordPool(t, 1, 0)
	const good = "$argon2id$v=19$m=64,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"
	_, _, err := p.Verify(t.Context(), "a", good, "x")
	require.NoError(t, err, "the good form is refused")

	for name, change := range map[string][2]string{
		"argon2i":              {"argon2id", "argon2i"},
		"an older version":     {"v=19", "v=16"},
		"4 GiB of memory":      {"m=64", "m=4194304"},
		"memory below a lane":  {"m=64", "m=7"},
		"a leading zero":       {"m=64", "m=064"},
		"a sign":               {"t=1", "t=+1"},
		"no pass":              {"t=1", "t=0"},
		"a thousand passes":    {"t=1", "t=1000"},
		"no lane":              {"p=1", "p=0"},
		"256 lanes":            {"p=1", "p=256"},
		"parameters reordered": {"m=64,t=1", "t=1,m=64"},
		"one parameter more":   {"p=1", "p=1,x=1"},
		"a short salt":         {"$MDEyMzQ1Njc4OWFiY2RlZg$", "$MDEy$"},
		"padding":              {"RlZg$", "RlZg==$"},
		"tail bits":            {"RlZg$", "RlZh$"},
		"a line break":         {"MDEy", "MD\nEy"},
		"a part more":          {"$argon2id", "$$argon2id"},
		"far too long":         {"MDEy", strings.Repeat("MDEy", 100)},
	} {
		bad := strings.Replace(good, change[0], change[1], 1)
		require.NotEqual(t, good, bad, "%s: nothing changed", name)
		dear := name == "4 GiB of memory" || name == "a thousand passes" || name == "256 lanes"
		err := CheckPasswordHash(bad)
		assert.Equal(t, dear, errors.Is(err, ErrPasswordCost), "%s: error %v", name, err)
		_, _, err = p.Verify(t.Context(), "a", bad, "x")
		assert.ErrorIs(t, err, ErrPasswordHash, name)
	}
}

func TestPasswordsAreBounded(t *testing.T) {
	t.Parallel()
	p := mustPasswordPool(t, 1, 1)
	leave, err := p.acquireSlot(t.Context(), "a", 1) // occupies the only slot
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	waiting := make(chan error)
	go func() {
		done, err := p.acquireSlot(ctx, "a", 1)
		if err == nil {
			done()
		}
		waiting <- err
	}()
	for poolLoad(p) < 2 { // until the other stands in the queue
		select {
		case err := <-waiting:
			t.Fatalf("the waiting caller came back: %v", err)
		default:
			runtime.Gosched()
		}
	}

	_, err = p.Hash(t.Context(), "a", "x")
	assert.ErrorIs(t, err, ErrBusy, "a third caller")
	_, err = p.Hash(t.Context(), "b", "x")
	assert.NoError(t, err, "another tenant")

	cancel()
	err = <-waiting
	assert.ErrorIs(t, err, context.Canceled, "the waiting caller")

	leave()
	assert.Zero(t, poolLoad(p), "places are not given back")
	_, err = p.Hash(ctx, "a", "x")
	assert.ErrorIs(t, err, context.Canceled, "a canceled caller")
}

func FuzzParsePHC(f *testing.F) {
	f.Add("$argon2id$v=19$m=19456,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg")
	f.Add("$argon2id$v=19$m=,t=,p=$$")
	f.Fuzz(func(t *testing.T, s string) {
		if h, err := parsePHC(s); err == nil && h.String() != s {
			t.Fatalf("%q has two spellings: %q", h, s)
		}
	})
}

func BenchmarkPasswordVerify(b *testing.B) {
	p, err := NewPasswords(1, 0, PasswordCost{})
	if err != nil {
		b.Fatal(err)
	}
	stored, err := p.Hash(b.Context(), "a", "pw")
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if ok, _, err := p.Verify(b.Context(), "a", stored, "pw"); !ok || err != nil {
			b.Fatal(ok, err)
		}
	}
}

// TestTheDummyHashCostsAsMuchAsARealOne compares the parameters and sizes, which decide the cost of a check.
func TestTheDummyHashCostsAsMuchAsARealOne(t *testing.T) {
	t.Parallel()
	p := mustPasswordPool(t, 1, 0)
	dummy, hashed := p.NewDummyHash(), p.newHash("a password")
	parameters := func(hash string) string { return strings.Join(strings.Split(hash, "$")[:4], "$") }
	err := CheckPasswordHash(dummy)
	require.NoError(t, err, "the dummy is %s, a real hash %s", dummy, hashed)
	require.Len(t, dummy, len(hashed), "the dummy is %s, a real hash %s", dummy, hashed)
	assert.Equal(t, parameters(hashed), parameters(dummy), "the dummy is %s, a real hash %s", dummy, hashed)
	assert.NotEqual(t, p.NewDummyHash(), dummy, "the dummy is %s, a real hash %s", dummy, hashed)
}

func TestAHashOfAnotherCostIsReplaced(t *testing.T) {
	t.Parallel()
	cheap, err := NewPasswords(1, 0, PasswordCost{MemoryKiB: 8, Passes: 1})
	require.NoError(t, err)
	stored, err := cheap.Hash(t.Context(), "a", "pw")
	require.NoError(t, err)
	if cheap.NeedsRehash(stored) {
		t.Errorf("the pool wants to replace its own hash %s", stored)
	}
	_, fresh, err := mustPasswordPool(t, 1, 0).Verify(t.Context(), "a", stored, "pw")
	require.NoError(t, err)
	if want := "$argon2id$v=19$m=19456,t=2,p=1$"; !strings.HasPrefix(fresh, want) {
		t.Errorf("the default pool replaces it with %q, want the prefix %s", fresh, want)
	}
	_, err = NewPasswords(1, 0, PasswordCost{MemoryKiB: 8})
	assert.Error(t, err, "a cost of no passes was accepted")
}
