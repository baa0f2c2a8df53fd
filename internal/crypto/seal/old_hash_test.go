package seal

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The vectors come from Python's hashlib; the first and third also from OpenSSL. As in WSO2, the salt is
// hashed as text, without decoding.
const (
	oldSalt = "$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$" // q8vJ0sTzKp2gN5yXw1aBcA==
	old256  = "$sha256" + oldSalt + "lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"
	oldSlow = "$pbkdf2-sha256$i=10000" + oldSalt + "whbJcHkQvyzOFsVuVIcpZWJ+u1xg+xw0TM56oakA8Pw"
)

func TestPasswordsVerifyOldHashes(t *testing.T) {
	t.Parallel()
	p := mustPasswordPool(t, 1, 0)
	for _, v := range []struct{ stored, password string }{
		{old256, "wso2carbon"},
		{"$sha256" + oldSalt + "yXX93M78AeU614gtzxR2ZZ+/aGBd3e7Afr4f0xyMGP4", "pässwörd€"},
		{oldSlow, "wso2carbon"},
		{"$sha512" + oldSalt + "HUf6mXWREJADo6iBhaBrVe/qyWH7FHIe35ePclU0Q7WnVP6rNlYmI3XBOKRHE0xM72+q1QY8dpFpTOmby+UMhg", "wso2carbon"},
		{"$pbkdf2-sha512$i=2000" + oldSalt + "EsOuw7ramTBkvwsjHDaEi8q+mAusRJmj55eK0NiesYXOFVgu4/m7popL05lDm4vSxnwpcVHu+GVz8MJ8mA/fDA", "wso2carbon"},
	} {
		err := CheckPasswordHash(v.stored)
		require.NoError(t, err, v.stored)
		assert.True(t, p.NeedsRehash(v.stored), v.stored)

		right, fresh, err := p.Verify(t.Context(), "a", v.stored, v.password)
		require.NoError(t, err, v.stored)
		require.True(t, right, v.stored)
		require.NotEmpty(t, fresh, v.stored)
		require.False(t, p.NeedsRehash(fresh), "%s: %q", v.stored, fresh)

		right, again, err := p.Verify(t.Context(), "a", fresh, v.password)
		require.NoError(t, err, "the fresh hash of %s", v.stored)
		require.True(t, right, "the fresh hash of %s", v.stored)
		assert.Empty(t, again, "the fresh hash of %s", v.stored)

		for _, wrong := range []string{
			"", "wso2carbo", "wso2carbonq", v.password + "q8vJ0sTzKp2gN5yXw1aBcA==", strings.Repeat("x", maxPassword+1),
		} {
			right, fresh, err := p.Verify(t.Context(), "a", v.stored, wrong)
			require.NoError(t, err, "%s takes %.40q", v.stored, wrong)
			assert.False(t, right, "%s takes %.40q", v.stored, wrong)
			assert.Empty(t, fresh, "%s takes %.40q", v.stored, wrong)
		}
	}
}

func TestPasswordsRefuseOldHashes(t *testing.T) {
	t.Parallel()
	for name, change := range map[string][3]string{
		"MD5":                      {old256, "sha256", "md5"},
		"SHA-1":                    {old256, "sha256", "sha1"},
		"two blocks of PBKDF2":     {oldSlow, "pbkdf2-sha256", "pbkdf2-sha1"},
		"another case":             {old256, "sha256", "SHA256"},
		"no salt":                  {old256, oldSalt, "$$"},
		"a short salt":             {old256, oldSalt, "$MDEy$"},
		"a digest cut short":       {old256, "Lmpk", ""},
		"one of another algorithm": {old256, "sha256", "sha512"},
		"iterations for a digest":  {oldSlow, "pbkdf2-", ""},
		"no iterations":            {oldSlow, "$i=10000", ""},
		"few iterations":           {oldSlow, "10000", "999"},
		"a minute of iterations":   {oldSlow, "10000", "1500001"},
		"a leading zero":           {oldSlow, "10000", "010000"},
		"a sixth part":             {oldSlow, "$whbJ", "$x$whbJ"},
		"standard base64":          {old256, "Lmpk", "Lmpk="},
		"far too long":             {old256, oldSalt, "$" + strings.Repeat("MDEy", 100) + "$"},
	} {
		bad := strings.Replace(change[0], change[1], change[2], 1)
		require.NotEqual(t, change[0], bad, "%s: nothing changed", name)
		err := CheckPasswordHash(bad)
		assert.Equal(t, name == "a minute of iterations", errors.Is(err, ErrPasswordCost), "%s: %q gives %v", name, bad, err)
		assert.ErrorIs(t, CheckPasswordHash(bad), ErrPasswordHash, "%s: %q", name, bad)
	}
}

func FuzzPasswordHash(f *testing.F) {
	f.Add(old256)
	f.Add(oldSlow)
	f.Add("$pbkdf2-sha256$")
	f.Fuzz(func(t *testing.T, s string) {
		if h, err := parseLegacyHash(s); err == nil {
			require.LessOrEqual(t, int64(h.rounds), int64(maxRounds))
			require.GreaterOrEqual(t, len(h.salt), 8)
			require.GreaterOrEqual(t, len(h.hash), 16)
		}
	})
}

func FuzzSecretHash(f *testing.F) {
	f.Add(oldSlow)
	f.Add("$2a$10$" + strings.Repeat("a", 53))
	f.Add("$2a$31$" + strings.Repeat("a", 53))
	f.Fuzz(func(t *testing.T, s string) {
		if _, cost, err := secretVerifierOf(s); err == nil {
			require.Positive(t, cost)
			require.LessOrEqual(t, int64(cost), int64(maxRounds))
		}
	})
}
