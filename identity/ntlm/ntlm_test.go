package ntlm_test

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/ntlm"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// sambaResponse is an authenticate message of Samba's client.
const sambaResponse = "TlRMTVNTUAADAAAAGAAYAFgAAACkAKQAcAAAAAYABgAUAQAACgAKABoBAAAAAAAAJAEAABAAEAAkAQAABYIIYgYBAAAAAAAPCt1ySSurrvlvnsks2j+2FgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAALzMIcePeu46PDKf526qqhcBAQAAAAAAAPiIcwoXkt0BaU7eiXfVnn8AAAAAAgAGAEwAQQBCAAEABgBEAEMAMQAEAAAAAwAEAHYAbQAHAAgA+IhzCheS3QEIADAAMAAAAAAAAAAAAAAAAAAAAOfUEGLHg7UCObSSNmUhOQU1l0Wh2vuiI3I/CaXosuCsCgAQAAAAAAAAAAAAAAAAAAAAAAAAAAAATABBAEIAYQBsAGkAYwBlABrsnrgc1KgP4Z5S8bI19xA="

func mustDecodeBase64(t testing.TB, text string) []byte {
	t.Helper()
	out, err := base64.StdEncoding.DecodeString(text)
	require.NoError(t, err)
	return out
}

// runSambaHandshake returns a challenge and the Samba client's response to it.
func runSambaHandshake(t testing.TB, options ...string) (*ntlm.Challenge, []byte) {
	t.Helper()
	client := testpeer.NewNTLMClient(t, "LAB", "alice", "a phrase", options...)
	c := &ntlm.Challenge{
		First: mustDecodeBase64(t, client.NegotiateMessage(t)), Nonce: [8]byte{1, 2, 3, 4, 5, 6, 7, 8},
		Made: time.UnixMilli(1_800_000_000_000), Domain: "LAB", State: strings.Repeat("state", 60),
	}
	second, err := c.Marshal()
	require.NoError(t, err)
	return c, mustDecodeBase64(t, client.AuthenticateMessage(t, base64.StdEncoding.EncodeToString(second)))
}

// TestSambaResponseEchoesTheChallengeState checks that a real client's response echoes all state in the challenge.
func TestSambaResponseEchoesTheChallengeState(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	c, answer := runSambaHandshake(t)
	a, err := ntlm.ReadResponse(answer)
	require.NoError(t, err)
	require.Equal(t, "LAB", a.Domain)
	require.Equal(t, "alice", a.User)
	require.Equal(t, c.State, a.State)
	_, old := runSambaHandshake(t, "client ntlmv2 auth=no")
	_, err = ntlm.ReadResponse(old)
	assert.ErrorContains(t, err, "NTLMv1")
}

// TestFaultyHelperAuthenticatesNobody checks that a faulty helper gives a timely error and never authenticates a user.
func TestFaultyHelperAuthenticatesNobody(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	c, answer := runSambaHandshake(t)
	a, err := ntlm.ReadResponse(answer)
	require.NoError(t, err)

	for name, tt := range map[string]struct {
		script string
		down   bool
	}{
		"it hangs, and so does its child":  {"sleep 600 & sleep 600", true},
		"it ends at once":                  {"exit 1", true},
		"it says nothing":                  {"cat >/dev/null", true},
		"it never stops":                   {"yes 'Authenticated: Yes'", false},
		"it finds no winbindd":             {"echo 'Authenticated: No'; echo 'Authentication-Error: Reading winbind reply failed!'", true},
		"yes without a key":                {"echo 'Authenticated: Yes'", false},
		"yes with a guest's key":           {"echo 'Authenticated: Yes'; echo User-Session-Key: 00000000000000000000000000000000", false},
		"yes with the key of another":      {"echo 'Authenticated: Yes'; echo User-Session-Key: 80D3351260E455E3C8565B2EE1C98D1C", false},
		"no, and then yes of what follows": {"echo 'Authenticated: No'; echo 'Authentication-Error: wrong password'; echo .; echo 'Authenticated: Yes'", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := ntlm.NewDomain([]string{"/bin/sh", "-c", tt.script})
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()

			var all sync.WaitGroup
			for range 10 {
				all.Go(func() {
					err := d.Verify(ctx, "a", c, a)
					var refusal *ntlm.Refusal
					if tt.down || !errors.As(err, &refusal) {
						assert.ErrorIs(t, err, ntlm.ErrUnavailable)
					}
				})
			}
			all.Wait()
		})
	}
}

func TestResponseMustBeForThisService(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		issuer, target string
		want           bool
	}{
		{"https://id.example", "", true},
		{"https://id.example", "localhost", true},        // WSO2's sample
		{"https://id.example", "host/unspecified", true}, // pyspnego 0.13 without a host name
		{"https://id.example", "HTTP/ID.example", true},
		{"https://id.example", "HTTP/id.example:443", true},
		{"https://id.example", "HTTP/id.example@CORP.EXAMPLE", true},
		{"https://id.example:9443/t/a", "HTTP/id.example", true},
		{"https://id.example:9443/t/a", "HTTP/id.example:9443", true},
		{"https://id.example:9443", "HTTP/id.example:443", false},
		{"https://id.example", "HTTP/id.example.evil.example", false},
		{"https://id.example", "HTTP/evil.example@id.example", false},
		{"https://id.example", "cifs/files.example", false},
	} {
		issuer, err := url.Parse(row.issuer)
		require.NoError(t, err)
		assert.Equal(t, row.want, (&ntlm.Response{Target: row.target}).IsFor(issuer), "%s at %s", row.target, row.issuer)
	}
}

// TestHostNamedUnspecifiedGetsNoRelay uses Samba's message, which has the version of Windows 7.
func TestHostNamedUnspecifiedGetsNoRelay(t *testing.T) {
	t.Parallel()
	a, err := ntlm.ReadResponse(mustDecodeBase64(t, sambaResponse))
	require.NoError(t, err)
	for target, want := range map[string]bool{"HTTP/id.example": true, "cifs/unspecified": false, "host/unspecified": false} {
		a.Target = target
		assert.Equal(t, want, a.IsFor(&url.URL{Scheme: "https", Host: "id.example"}), target)
	}
}

// TestMissingSignatureIsNamed covers both ways to send none: an empty field, and a header that ends before it.
func TestMissingSignatureIsNamed(t *testing.T) {
	t.Parallel()
	empty := mustDecodeBase64(t, sambaResponse)
	clear(empty[72:88])
	short := slices.Delete(mustDecodeBase64(t, sambaResponse), 64, 88)
	for offset := 16; offset < 60; offset += 8 {
		binary.LittleEndian.PutUint32(short[offset:], binary.LittleEndian.Uint32(short[offset:])-24)
	}
	for _, message := range [][]byte{empty, short} {
		_, err := ntlm.ReadResponse(message)
		assert.ErrorContains(t, err, "no signature (MIC)")
	}
}

// FuzzMessages checks that parsing never panics, and that parsed names allow no line or directory injection.
func FuzzMessages(f *testing.F) {
	first := mustDecodeBase64(f, "TlRMTVNTUAABAAAABYIIYgAAAAAoAAAAAAAAACgAAAAGAQAAAAAADw==")
	third := mustDecodeBase64(f, sambaResponse)
	a, err := ntlm.ReadResponse(third)
	require.NoError(f, err)
	require.Equal(f, "alice", a.User)
	f.Add(first, third)
	f.Add([]byte("NTLMSSP\x00\x01\x00\x00\x00"), []byte("NTLMSSP\x00\x03\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, first, third []byte) {
		if second, err := (&ntlm.Challenge{First: first, Domain: "LAB", State: "s"}).Marshal(); err == nil && ntlm.Kind(second) != 0 {
			t.Error("a challenge passes for a client's message")
		}
		if a, err := ntlm.ReadResponse(third); err == nil {
			assert.NotEmpty(t, a.User)
			assert.False(t, strings.ContainsAny(a.Domain+a.User, "\x00\r\n/\\"), "a separator in %q or %q", a.Domain, a.User)
		}
	})
}
