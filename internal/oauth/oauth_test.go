package oauth_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

func TestErrorCodeSelectsStatus(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		err    *oauth.Error
		code   oauth.Code
		status int
		text   string
	}{
		{"most codes are 400 (RFC 6749 §5.2)", oauth.InvalidGrant.With("the code was used; start again"),
			oauth.InvalidGrant, 400, "invalid_grant: the code was used; start again"},
		{"a client that cannot prove itself is 401", oauth.InvalidClient.With(""), oauth.InvalidClient, 401, "invalid_client"},
		{"a refused bearer token is 401 (RFC 6750 §3.1)", oauth.InvalidToken.With("x"), oauth.InvalidToken, 401, "invalid_token: x"},
		{"a token without the scope is 403", oauth.InsufficientScope.With("x"), oauth.InsufficientScope, 403, "insufficient_scope: x"},
		{"an unknown outcome is 503", oauth.OutcomeUnknown.With("x"), oauth.OutcomeUnknown, 503, "outcome_unknown: x"},
		{"an overloaded node is 503", oauth.TemporarilyUnavailable.With("x"), oauth.TemporarilyUnavailable, 503, "temporarily_unavailable: x"},
		{"our own fault is 500", oauth.ServerError.With("x"), oauth.ServerError, 500, "server_error: x"},
		{"a status that was set wins", oauth.InvalidRequest.With("x").WithStatus(413), oauth.InvalidRequest, 413, "invalid_request: x"},
		{"a status that is no error is ignored", oauth.InvalidRequest.With("x").WithStatus(200), oauth.InvalidRequest, 400, "invalid_request: x"},
		{"quotes, backslashes and line ends cannot leave the description",
			oauth.InvalidScope.Withf("%s", "a\"b\\c\r\nd\x00é"), oauth.InvalidScope, 400, "invalid_scope: a'b'c??d??"},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			wrapped := fmt.Errorf("authorize: %w", tt.err)
			assert.ErrorIs(t, wrapped, tt.code)
			var found *oauth.Error
			require.ErrorAs(t, wrapped, &found, "errors.As does not find the error")
			assert.Same(t, tt.err, found, "errors.As does not find the error")
			assert.Equal(t, tt.status, tt.err.Status())
			assert.Equal(t, tt.text, tt.err.Error())
			assert.Equal(t, tt.code, tt.err.Code())
		})
	}
}

func TestWithMethodsCopyTheError(t *testing.T) {
	t.Parallel()
	first := oauth.UseDPoPNonce.With("use the nonce")
	second := first.WithRetryAfter(3).WithChallenge("DPoP error=\"use_dpop_nonce\"\r\nX: y").WithStatus(401)
	assert.Zero(t, first.RetryAfter(), "a With method changed its receiver")
	assert.Empty(t, first.Challenge(), "a With method changed its receiver")
	assert.Equal(t, 400, first.Status(), "a With method changed its receiver")
	assert.Equal(t, 3, second.RetryAfter(), "a With method lost its value")
	assert.Equal(t, 401, second.Status(), "a With method lost its value")
	got, want := second.Challenge(), `DPoP error="use_dpop_nonce"X: y`
	assert.Equal(t, want, got)
	assert.Zero(t, first.WithRetryAfter(-1).RetryAfter())
}

func TestDescriptionIsBounded(t *testing.T) {
	t.Parallel()
	assert.LessOrEqual(t, len(oauth.InvalidRequest.Withf("%s", strings.Repeat("a", 1<<20)).Description()), 400)
}

func TestSplitScope(t *testing.T) {
	t.Parallel()
	many := make([]string, 257)
	for i := range many {
		many[i] = fmt.Sprintf("s%d", i)
	}

	tests := []struct {
		name, in string
		want     []string
		fails    bool
	}{
		{name: "nothing gives nothing"},
		{name: "order is kept", in: "write read", want: []string{"write", "read"}},
		{name: "a repeated scope counts once", in: "a b a a", want: []string{"a", "b"}},
		{name: "letter case counts", in: "A a", want: []string{"A", "a"}},
		{name: "every character of RFC 6749 §3.3 may stand in a scope", in: "!#$%&'()*+,-./:;<=>?@[]^_`{|}~", want: []string{"!#$%&'()*+,-./:;<=>?@[]^_`{|}~"}},
		{name: "a double space is refused", in: "a  b", fails: true},
		{name: "a leading space is refused", in: " a", fails: true},
		{name: "a trailing space is refused", in: "a ", fails: true},
		{name: "a tab is refused", in: "a\tb", fails: true},
		{name: "a double quote is refused", in: `a"b`, fails: true},
		{name: "a backslash is refused", in: `a\b`, fails: true},
		{name: "a letter outside ASCII is refused", in: "é", fails: true},
		{name: "more than 256 scopes are refused", in: strings.Join(many, " "), fails: true},
		{name: "256 scopes pass", in: strings.Join(many[:256], " "), want: many[:256]},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			got, err := oauth.SplitScope(tt.in)
			if tt.fails != errors.Is(err, oauth.InvalidScope) {
				t.Fatalf("error %v, want one: %v", err, tt.fails)
			}
			assert.Empty(t, cmp.Diff(tt.want, got, cmpopts.EquateEmpty()))
		})
	}
}

func FuzzSplitScope(f *testing.F) {
	f.Add("read write")
	f.Add(" a  b\"\\")
	f.Fuzz(func(t *testing.T, s string) {
		items, err := oauth.SplitScope(s)
		if err != nil {
			return
		}
		for _, item := range items {
			assert.True(t, oauth.ValidScope(item), "SplitScope(%q) gave %q, which is no scope", s, item)
		}
		again, err := oauth.SplitScope(strings.Join(items, " "))
		require.NoError(t, err, "SplitScope is not stable for %q", s)
		assert.Empty(t, cmp.Diff(items, again, cmpopts.EquateEmpty()), "SplitScope is not stable for %q", s)
	})
}

// TestDescriptionsCannotLeaveTheirQuotes checks that error descriptions, which appear verbatim in
// challenges, contain no quotes, backslashes or line breaks.
func TestDescriptionsCannotLeaveTheirQuotes(t *testing.T) {
	t.Parallel()
	const hostile = "a\" , scope=\"b\\\r\nSet-Cookie: x=y\x00\x7fé"
	d := oauth.InvalidToken.Withf("%s", hostile).Description()
	assert.False(t, strings.ContainsAny(d, "\"\\\r\n\x00\x7fé"), "description %q", d)
	assert.Contains(t, d, "Set-Cookie")
	d = oauth.InvalidToken.Withf("the scope %s", hostile).Description()
	assert.False(t, strings.ContainsAny(d, "\"\\\r\n\x00\x7fé"), "description %q", d)
	c := oauth.InvalidToken.With("x").WithChallenge("Bearer realm=\"" + hostile).Challenge()
	assert.False(t, strings.ContainsAny(c, "\r\n\x00\x7fé"), "challenge %q", c)
}
