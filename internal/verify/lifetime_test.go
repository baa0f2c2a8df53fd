package verify_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/verify"
)

func TestNoTokenOutlivesItsRevocation(t *testing.T) {
	t.Parallel()
	const now, hour = 1_800_000_000, 3600
	atMost, exactly := verify.Lifetime{Max: hour}, verify.Lifetime{Max: hour, Fixed: hour}
	for _, tt := range []struct {
		name     string
		limit    verify.Lifetime
		iat, exp int64 // 0: missing
		want     error
	}{
		{"without a limit, any token passes", verify.Lifetime{}, now, now + 1000*hour, nil},
		{"a server may read its clock twice", atMost, now, now + hour + 1, nil},
		{"one more second is too long", atMost, now, now + hour + 2, verify.ErrLifetime},
		{"the time that has passed counts too", atMost, now - hour, now + 60, verify.ErrLifetime},
		{"without iat, the whole limit may be left", atMost, 0, now + hour, nil},
		{"much more may not", atMost, 0, now + 2*hour, verify.ErrLifetime},
		{"without exp, it lasts for the limit", atMost, now - hour, 0, nil},
		{"it lasts no longer", atMost, now - hour - 2, 0, verify.ErrLifetime},
		{"a fixed lifetime needs the token's age", exactly, 0, 0, verify.ErrLifetime},
		{"that age is not negative", exactly, now + hour, now + 2*hour, verify.ErrLifetime},
	} {
		assert.ErrorIs(t, tt.limit.Check(&verify.Claims{IssuedAt: tt.iat, Expires: tt.exp}, now), tt.want, tt.name)
	}
}
