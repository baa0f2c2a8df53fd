package cli

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/verify"
)

// inspection holds a locally decoded JWT and, if keys were given, the result of verifying its signature.
type inspection struct {
	Header   json.RawMessage `json:"header"`
	Payload  json.RawMessage `json:"payload"`
	Verified bool            `json:"verified"`
	Verdict  string          `json:"verdict"`
	Times    string          `json:"times,omitempty"` // "valid for 5m0s", "expired 5m0s ago"
	expired  bool
}

// newTokenInspectCommand builds "keyraft token inspect", which decodes a JWT locally.
func newTokenInspectCommand(c console, dial dialer) *cobra.Command {
	var jwks string
	cmd := &cobra.Command{
		Use:   "inspect [TOKEN]",
		Short: "Decode a JWT locally",
		Long: `Decode a JWT locally. By default, nothing is sent and nothing is verified. To verify the
signature, pass --jwks with a file or URL, or --addr with a node. The exit code is then 1 if
the signature is wrong or the token is not currently valid. To check for revocation, use
'keyraft token introspect'.

For an API key, the command checks the checksum and prints the key's ID.`,
		Example: "  keyraft token inspect \"$TOKEN\"\n  keyraft token inspect \"$TOKEN\" --jwks jwks.json\n" +
			"  keyraft token inspect --addr http://127.0.0.1:9763 - < token",
		Args: requireArgs("[TOKEN]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := tokenArgument(c, args)
			if err != nil {
				return err
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			if match.LooksLikeAPIKey(token) {
				return inspectAPIKey(api.out, token)
			}
			result, parsed, err := decodeToken(token, time.Now())
			if err != nil {
				return err
			}
			shouldVerify := jwks != "" || cmd.Flags().Changed("addr")
			if shouldVerify {
				keys, err := readKeys(cmd.Context(), api, jwks)
				if err != nil {
					return err
				}
				result.check(parsed, keys)
			}
			if err := result.printResult(api.out); err != nil {
				return err
			}
			if shouldVerify && (!result.Verified || result.expired) {
				return silentError(1) // the verdict says why
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&jwks, "jwks", "", "JWKS file or URL for verifying the signature")
	return cmd
}

// decodeToken decodes the header and payload of a JWT for display. If the stricter parser in package verify
// rejects the token, the returned inspection still has both parts, plus the reason.
func decodeToken(token string, now time.Time) (*inspection, *verify.Token, error) {
	parts := strings.Split(token, ".")
	switch {
	case len(parts) == 1:
		return nil, nil, errors.New("this is not a JWT; for an opaque token, use: keyraft token introspect")
	case len(parts) == 5:
		return nil, nil, errors.New("this is an encrypted JWT, which only its audience can read")
	case len(parts) != 3:
		return nil, nil, fmt.Errorf("this is not a JWT: it has %d parts instead of 3; copy the whole token", len(parts))
	}
	var result inspection
	for i, part := range []*json.RawMessage{&result.Header, &result.Payload} {
		text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[i], "="))
		if err != nil || !json.Valid(text) {
			return nil, nil, fmt.Errorf("this is not a JWT: its %s is not JSON in base64url; copy the whole token", [2]string{"header", "payload"}[i])
		}
		*part = text
	}
	parsed, err := verify.Parse(token)
	result.Verdict = "NOT verified: anybody could have written this; give --jwks or --addr to check the signature"
	if err != nil {
		result.Verdict = "NOT verified, and Keyraft refuses it: " + err.Error()
	}
	result.checkTimes(now)
	return &result, parsed, nil
}

// checkTimes records whether the token's nbf and exp claims make it valid at now.
func (s *inspection) checkTimes(now time.Time) {
	var claims struct {
		Exp, Nbf json.Number
	}
	if json.Unmarshal(s.Payload, &claims) != nil {
		return
	}
	if at, ok := unixTime(claims.Nbf); ok && now.Before(at) {
		s.Times = "not valid before " + at.Format(time.RFC3339)
		s.expired = true
		return
	}
	at, ok := unixTime(claims.Exp)
	switch {
	case !ok:
		s.Times = "has no expiry, so Keyraft refuses it"
		s.expired = true
	case now.Before(at):
		s.Times = "valid for " + at.Sub(now).Round(time.Second).String()
	default:
		s.Times = "EXPIRED " + now.Sub(at).Round(time.Second).String() + " ago"
		s.expired = true
	}
}

func unixTime(n json.Number) (time.Time, bool) {
	f, err := n.Float64()
	if err != nil || f <= 0 || f > 253402300799 { // year 9999
		return time.Time{}, false
	}
	return time.Unix(int64(f), 0).UTC(), true
}

// check verifies a JWT's signature with the key that its header names, and records the result in s.
func (s *inspection) check(parsed *verify.Token, keys *verify.KeySet) {
	if parsed == nil {
		return // the verdict says why it is refused
	}
	key, err := keys.Verify(parsed, "")
	if errors.Is(err, verify.ErrUnknownKey) {
		s.Verdict = fmt.Sprintf("NOT verified: none of the %d keys has the kid %q", keys.Len(), parsed.Header.KeyID)
		return
	}
	if err != nil {
		s.Verdict = "NOT verified: " + err.Error()
		return
	}
	s.Verified = true
	s.Verdict = "signature verified with key " + key.ID + "; revocation was not checked"
}

// readKeys reads a JWKS from the given file path or URL. If that is empty, it fetches the node's JWKS.
func readKeys(ctx context.Context, a *api, place string) (*verify.KeySet, error) {
	var text []byte
	var err error
	switch {
	case place == "":
		text, err = a.call(ctx, request{method: http.MethodGet, path: "/oauth2/jwks", basic: true})
		place = a.currentNode()
	case strings.HasPrefix(place, "http://"), strings.HasPrefix(place, "https://"):
		text, err = a.fetchExternal(ctx, place)
	default:
		text, err = usage.ReadFile(place, 1<<20)
	}
	if err != nil {
		return nil, err
	}
	keys, err := verify.ParseJWKS(text)
	if err != nil {
		return nil, fmt.Errorf("the keys of %s: %w", place, err)
	}
	set, err := verify.NewKeySet(keys)
	if err != nil {
		return nil, fmt.Errorf("the keys of %s: %w", place, err)
	}
	return set, nil
}

// fetchExternal fetches JSON from an external URL without sending the admin token.
func (a *api) fetchExternal(ctx context.Context, place string) ([]byte, error) {
	u, err := url.Parse(place)
	if err != nil || u.Host == "" {
		return nil, usage.Errorf("--jwks %q is neither a file nor a URL", place)
	}
	other := a.onlyAt(u.Scheme + "://" + u.Host)
	other.prefix = ""
	other.token = secret{}
	return other.call(ctx, request{method: http.MethodGet, path: u.RequestURI(), basic: true})
}

func (s *inspection) printResult(out printer) error {
	if out.json {
		return out.value(s)
	}
	if err := out.write(oneLine(s.Verdict) + "\n"); err != nil {
		return err
	}
	if s.Times != "" {
		if err := out.write(oneLine(s.Times) + "\n"); err != nil {
			return err
		}
	}
	for _, part := range []struct {
		name string
		text json.RawMessage
	}{{"header", s.Header}, {"payload", s.Payload}} {
		if err := out.write("\n" + part.name + "\n"); err != nil {
			return err
		}
		if err := out.printObject(part.text); err != nil {
			return err
		}
	}
	return nil
}
