package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/pasted"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/server/config"
)

// newTokenCommand builds "keyraft token", which issues, inspects and revokes tokens.
func newTokenCommand(c console, dial dialer) *cobra.Command {
	cmd := newParentCommand("token", "Issue, inspect and revoke tokens", "  keyraft token inspect \"$TOKEN\"",
		newTokenIssueCommand(c, dial), newTokenIntrospectCommand(c, dial), newTokenRevokeCommand(c, dial),
		newTokenInspectCommand(c, dial), newTokenExplainCommand(c, dial), newTokenPreviewCommand(dial), newTokenReceiptCommand(dial))
	addClientFlags(cmd)
	return cmd
}

// tokenFlags holds the flags that say what a token is for.
type tokenFlags struct{ scopes, audiences, resources []string }

func (f *tokenFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&f.scopes, "scope", nil, "scopes to request (default: all of the client's scopes)")
	cmd.Flags().StringArrayVar(&f.audiences, "audience", nil, "API that a token is for, by name; may be repeated")
	cmd.Flags().StringArrayVar(&f.resources, "resource", nil, "API that a token is for, by URI (RFC 8707); may be repeated")
}

func (f *tokenFlags) buildForm() url.Values {
	form := url.Values{"scope": {strings.Join(f.scopes, " ")}, "audience": f.audiences, "resource": f.resources}
	maps.DeleteFunc(form, func(_ string, values []string) bool { return strings.Join(values, "") == "" })
	return form
}

func newTokenIssueCommand(c console, dial dialer) *cobra.Command {
	var auth clientAuth
	var wanted tokenFlags
	var user string
	cmd := &cobra.Command{
		Use:   "issue",
		Short: "Get an access token with the client credentials grant",
		Long: `Get an access token with the client credentials grant (RFC 6749 §4.4). The token goes to
standard output. Its type, lifetime and scope go to standard error.
With --user, it gets the token that the client would get after her login. That needs the
admin token instead of the client's secret, and works only at a node with --dev.`,
		Example: "  TOKEN=$(keyraft token issue --client-id orders --client-secret-file orders.secret --scope read)\n" +
			"  keyraft token issue --client-id orders --private-key orders.pem --key-id k1 --output json\n" +
			"  keyraft token issue --client-id web --user alice",
		Args: requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if cmd.Flags().Changed("user") {
				return issueTestToken(cmd, c, api, user, wanted)
			}

			form := wanted.buildForm()
			form.Set("grant_type", "client_credentials")
			r := request{method: "POST", path: "/oauth2/token", form: form}
			if err := auth.apply(cmd, c, api, &r); err != nil {
				return err
			}

			answer, err := api.call(cmd.Context(), r)
			if err != nil {
				return err
			}
			return printToken(c, api.out, answer)
		}),
	}

	auth.add(cmd)
	wanted.add(cmd)
	cmd.Flags().StringVar(&user, "user", "", "name or ID of a user for whom the client gets the token; only at a node with --dev")
	return cmd
}

func issueTestToken(cmd *cobra.Command, c console, api *api, user string, wanted tokenFlags) error {
	client := fromFlag(cmd, c, "client-id", "KEYRAFT_CLIENT_ID", "")
	if client == "" {
		return usage.Errorf("--client-id is missing; name the client that the user signs in to")
	}

	body := admin.TestTokenRequest{User: user, Scope: strings.Join(wanted.scopes, " ")}
	if audiences := slices.Concat(wanted.audiences, wanted.resources); len(audiences) > 0 {
		body.Audience = audiences
	}
	answer, err := api.send(cmd.Context(), admin.IssueTestToken(client, body))
	if err != nil {
		return err
	}
	return printToken(c, api.out, answer)
}

func printToken(c console, out printer, answer json.RawMessage) error {
	var token struct {
		AccessToken string `json:"access_token"`
		Type        string `json:"token_type"`
		ExpiresIn   int64  `json:"expires_in"`
		Scope       string `json:"scope"`
	}
	if err := json.Unmarshal(answer, &token); err != nil || token.AccessToken == "" {
		return errors.New("the response contains no access token; see it with --output json, and check --addr")
	}
	if out.json {
		return out.printJSON(answer)
	}
	about := token.Type
	if token.ExpiresIn > 0 {
		about += ", expires in " + (time.Duration(min(token.ExpiresIn, 1e9)) * time.Second).String()
	}
	if token.Scope != "" {
		about += ", scope " + token.Scope
	}
	_, _ = fmt.Fprintln(c.Err, oneLine(about)) // informational only
	return out.write(oneLine(token.AccessToken) + "\n")
}

// tokenArgument returns the token argument. It reads standard input if the argument is "-" or missing.
func tokenArgument(c console, args []string) (string, error) {
	var token string
	switch {
	case len(args) == 1 && args[0] != "-":
		token = args[0]
	case len(args) == 0 && c.Interactive:
		return "", usage.Errorf("TOKEN is missing; give it, or - to read it from standard input")
	default:
		text, err := usage.ReadStdin(c.In, "a token", 64<<10)
		if err != nil {
			return "", err
		}
		token = string(text)
	}
	if token = pasted.Token(token); token == "" {
		return "", usage.Errorf("the token is empty; give it, or - to read it from standard input")
	}
	return token, nil
}

func newTokenIntrospectCommand(c console, dial dialer) *cobra.Command {
	var auth clientAuth
	cmd := &cobra.Command{
		Use:   "introspect [TOKEN]",
		Short: "Introspect a token at a node; exit code 1 if it is not active",
		Long: `Introspect a token (RFC 7662). The request authenticates as the client if --client-id is
given, and with the admin token otherwise. A client sees its own tokens and tokens intended
for it.`,
		Example: "  keyraft token introspect \"$TOKEN\"\n  keyraft token introspect --client-id orders --client-secret-file orders.secret - < token",
		Args:    requireArgs("[TOKEN]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := tokenArgument(c, args)
			if err != nil {
				return err
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}

			r := request{method: "POST", path: "/oauth2/introspect", form: url.Values{"token": {token}}}
			if auth.hasClientID(cmd, c) {
				if err := auth.apply(cmd, c, api, &r); err != nil {
					return err
				}
			} else if api.token.isEmpty() {
				return usage.Errorf("credentials are missing; give --client-id and a secret, or an admin token")
			}

			answer, err := api.call(cmd.Context(), r)
			if err != nil {
				return err
			}
			if err := api.out.printObject(answer); err != nil {
				return err
			}

			var state struct {
				Active bool `json:"active"`
			}
			if err := json.Unmarshal(answer, &state); err != nil {
				return fmt.Errorf("the response does not say whether the token is active: %w", err)
			}
			if !state.Active {
				return silentError(1) // the response was already printed
			}
			return nil
		},
	}

	auth.add(cmd)
	return cmd
}

// countTargets returns the number of revocation targets that are set. A valid request has exactly one.
func countTargets(r admin.RevocationRequest) int {
	n := countNonEmpty(r.Token, r.ClientID, r.Subject, r.Session, r.Application, r.APIKey, r.KeyID, r.Root)
	if r.All != nil {
		n++
	}
	return n
}

func countNonEmpty(texts ...string) int {
	return len(slices.DeleteFunc(texts, func(text string) bool { return text == "" }))
}

// newTokenRevokeCommand builds "keyraft token revoke", which revokes one token or a whole set of tokens.
func newTokenRevokeCommand(c console, dial dialer) *cobra.Command {
	var target admin.RevocationRequest
	var before, wait, timeout string
	var all, force bool
	cmd := &cobra.Command{
		Use:   "revoke [TOKEN]",
		Short: "Revoke one token, or all tokens of a user, client, application or tenant",
		Long: `Revoke one token, or all tokens of a user, client, application, signing key, delegation tree
or tenant. This covers access tokens, tokens exchanged for them, and Keyraft's own refresh tokens,
sessions, codes and pending requests. The command prints what it found. If the user, client or
application does not exist, nothing is revoked and the exit code is 1.

With --key-manager, --subject is her user name, address or ID at that server. Keyraft also
looks her up and ends her sessions there, if its connector can.

With --wait gateways, the command prints a receipt that lists the gateways that now refuse
the tokens. If a gateway does not confirm in time, or if some tokens could not be ended at
another key manager, the exit code is 1, but the revocation still applies.`,
		Example: "  keyraft token revoke --client-id orders\n  keyraft token revoke \"$TOKEN\" --wait gateways\n" +
			"  keyraft token revoke --key-manager corp --subject erin\n" +
			"  keyraft token revoke --subject alice --issued-before 2026-11-24T12:00:00Z",
		Args: requireArgs("[TOKEN]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if len(args) == 1 {
				if target.Token, err = tokenArgument(c, args); err != nil {
					return err
				}
			}
			target.All = optional(all)
			if n := countTargets(target); n != 1 {
				return usage.Errorf("name one of TOKEN, --client-id, --subject, --session, --application, --api-key, --key-id, --root and --all, not %d", n)
			}
			issuedBefore, err := parseTimestamp(before)
			if err != nil {
				return err
			}
			target.IssuedBefore = optional(issuedBefore)
			timeout, err := parseWaitFlags(wait, timeout)
			if err != nil {
				return err
			}
			note := ""
			if target.KeyManager != "" && target.KeyManager != "resident" && target.ClientID != "" {
				note = "Keyraft does not know whether " + oneLine(target.KeyManager) + " issued any such tokens\n"
			}
			call := admin.CreateRevocation(&admin.CreateRevocationParams{Wait: wait, Timeout: timeout, Force: force}, target)
			return dial.run(cmd, call, asReceipt(wait != "", note))
		},
	}
	f := cmd.Flags()
	f.StringVar(&target.ClientID, "client-id", "", "revoke all tokens of this client")
	f.StringVar(&target.Subject, "subject", "", "revoke all tokens of this user, given by id, name or the subject of any of their tokens")
	f.StringVar(&target.Application, "application", "", "revoke all tokens of this application's clients")
	f.StringVar(&target.APIKey, "api-key", "", "revoke the API key with this ID or name; a leaked key can also be given as TOKEN")
	f.StringVar(&target.KeyID, "key-id", "", "revoke every token that this signing key signed")
	f.StringVar(&target.Session, "session", "", "end a login session by its sid, and revoke the tokens that came from it")
	f.StringVar(&target.Root, "root", "", "revoke a delegation tree, by its root")
	f.BoolVar(&all, "all", false, "revoke all tokens of the tenant, or only those of --key-manager")
	f.BoolVar(&force, "force", false, "revoke a --subject even if it matches no known user")
	f.StringVar(&target.KeyManager, "key-manager", "", "key manager of the tokens (default: all for --application and --all, else the built-in one)")
	f.StringVar(&before, "issued-before", "", "revoke only tokens issued up to this time (RFC 3339 or Unix seconds)")
	f.StringVar(&wait, "wait", "", "set to gateways to wait for their confirmation and show the receipt")
	f.StringVar(&timeout, "timeout", "5s", "how long to wait for the gateways")
	return cmd
}

func newTokenReceiptCommand(dial dialer) *cobra.Command {
	var timeout string
	cmd := &cobra.Command{
		Use:   "receipt",
		Short: "Show whether all gateways enforce every revocation so far",
		Long: `Show the receipt for everything that has ended the tenant's tokens so far, such as a user's
deactivation by SCIM, a logout or a restore. It revokes nothing. If a gateway or a service that
follows the feed does not confirm in time, the exit code is 1.`,
		Example: "  keyraft token receipt\n  keyraft token receipt --timeout 40s --output json",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			timeout, err := parseWaitFlags("gateways", timeout)
			if err != nil {
				return err
			}
			note := "nothing new was revoked; this receipt covers all changes up to that number\n"
			return dial.run(cmd, admin.GetReceipt(&admin.GetReceiptParams{Timeout: timeout}), asReceipt(true, note))
		},
	}
	cmd.Flags().StringVar(&timeout, "timeout", "5s", "how long to wait for the gateways")
	return cmd
}

// parseTimestamp parses an RFC 3339 time or Unix seconds and returns Unix seconds. It returns 0 for "".
func parseTimestamp(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n > 0 {
		return n, nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.Unix() <= 0 {
		return 0, usage.Errorf("--issued-before %q is not a valid time; write 2026-11-24T12:00:00Z or seconds since 1970", text)
	}
	return t.Unix(), nil
}

// waitFlags holds the flags that ask for a receipt.
type waitFlags struct{ target, timeout string }

func (f *waitFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.target, "wait", "", "set to gateways to wait for their confirmation and show the receipt")
	cmd.Flags().StringVar(&f.timeout, "timeout", "5s", "how long to wait for the gateways")
}

func (f *waitFlags) isSet() bool { return f.target != "" }

// buildQuery returns nil without --wait.
func (f *waitFlags) buildQuery() (url.Values, error) {
	timeout, err := parseWaitFlags(f.target, f.timeout)
	if timeout == "" {
		return nil, err
	}
	return url.Values{"wait": {f.target}, "timeout": {timeout}}, nil
}

// asReceiptOr returns a view that prints the receipt, or without --wait is asResult.
func (f *waitFlags) asReceiptOr(sentence string) view {
	return func(a *api, answer json.RawMessage) error {
		if !f.isSet() {
			return a.printResult(answer, sentence)
		}
		return printReceipt(a.out, answer, true, "")
	}
}

// parseWaitFlags checks --wait and --timeout, and returns the timeout to send. Without --wait, it is empty.
func parseWaitFlags(wait, timeout string) (string, error) {
	switch wait {
	case "":
		return "", nil
	case "gateways":
	default:
		return "", usage.Errorf("--wait %q is not known; use gateways", wait)
	}
	d, err := config.ParseDuration(timeout)
	if err != nil {
		return "", usage.Errorf("--timeout %q %v", timeout, err)
	}
	if d < time.Millisecond || d > time.Minute {
		return "", usage.Errorf("--timeout %s is out of range; use 1ms to 1m", timeout)
	}
	return d.String(), nil
}

// printReceipt prints the result of a revocation, followed by note. If waited is true, it also lists which
// gateways have confirmed the revocation, and returns an error unless all have.
func printReceipt(out printer, answer json.RawMessage, waited bool, note string) error {
	var revocation struct {
		admin.Revocation
		Receipt []json.RawMessage `json:"receipt"` // as it came, for the table
	}
	if err := json.Unmarshal(answer, &revocation); err != nil {
		return fmt.Errorf("the response is not a receipt (%w); see it with --output json", err)
	}

	if out.json {
		if err := out.printJSON(answer); err != nil {
			return err
		}
	} else {
		if err := out.write("revoked\n" + formatFound(revocation.Found) + formatExternalRevocations(revocation.Revocation) + note); err != nil {
			return err
		}
		if waited {
			if err := out.printTable(slices.DeleteFunc(slices.Clone(revocation.Receipt), isNodeLine), []column{
				{"GATEWAY", "gateway", nil}, {"INSTANCE", "instance", nil}, {"CONFIRMED", "ok", nil}, {"AFTER", "ms", formatMillis},
			}, "no gateway can accept tokens"); err != nil {
				return err
			}
			if err := out.write(explainMissing(revocation.Receipt) + explainLingering(revocation.Receipt)); err != nil {
				return err
			}
		}
	}

	if len(revocation.NotEnded) > 0 {
		return errors.New("revoked, but some tokens of other key managers stay valid; see what was not ended")
	}
	if slices.ContainsFunc(revocation.Receipt, isNodeLine) {
		return errors.New("revoked, but not every node has confirmed in time; 'keyraft operator members' shows their status")
	}
	if waited && (revocation.Complete == nil || !*revocation.Complete) {
		return errors.New("revoked, but not every gateway has confirmed in time; 'keyraft gateway list' shows their status")
	}
	return nil
}

// formatExternalRevocations returns a line for each thing that a revocation has ended or missed at another key manager.
func formatExternalRevocations(r admin.Revocation) string {
	classes := map[string]string{"all": "all tokens"}
	describe := func(e admin.ExternalRevocation) string {
		return e.KeyManager + ": " + cmp.Or(classes[e.Kind], e.Kind+" "+e.Target)
	}
	var text strings.Builder
	for _, e := range r.Ended {
		line := "ended at " + describe(e)
		if len(e.Claims) > 0 {
			line += " (compared with " + strings.Join(e.Claims, ", ") + ")"
		}
		if e.AllTenants != nil && *e.AllTenants {
			line += ", in all tenants"
		}
		text.WriteString(oneLine(line) + "\n" + formatEndedUser(e))
	}
	for _, e := range r.NotEnded {
		text.WriteString(oneLine("NOT ended at "+describe(e)+": "+e.Detail) + "\n")
	}
	for _, warning := range r.Warnings {
		text.WriteString(oneLine("note: "+warning) + "\n")
	}
	return text.String()
}

// formatEndedUser returns the lines for what has ended with a subject at her own server.
func formatEndedUser(e admin.ExternalRevocation) (text string) {
	for _, subject := range e.User.Subjects {
		if subject != e.Target {
			text += oneLine("ended at "+e.KeyManager+": subject "+subject+", which is her ID there") + "\n"
		}
	}
	if e.User.SessionsEnded {
		text += oneLine("ended at "+e.KeyManager+": her sessions and refresh tokens") + "\n"
	}
	return text
}

func isNodeLine(raw json.RawMessage) bool {
	var line admin.Confirmation
	return json.Unmarshal(raw, &line) == nil && line.Node != ""
}

// explainMissing returns a line for each gateway that a receipt misses, which says what will happen or what to do.
func explainMissing(receipt []json.RawMessage) string {
	var text strings.Builder
	for _, raw := range receipt {
		var line admin.Confirmation
		if json.Unmarshal(raw, &line) != nil || line.OK || line.Reason == wire.Lingering {
			continue
		}
		name := oneLine(line.Gateway + " " + line.Instance)
		switch {
		case line.Reason == wire.CutOff && line.ClosesAt != nil:
			fmt.Fprintf(&text, "node %s is cut off, and may serve in outage mode without this revocation until %s\n",
				oneLine(line.Node), time.Unix(*line.ClosesAt, 0).UTC().Format(time.RFC3339))
		case line.ClosesAt != nil && *line.ClosesAt != 0:
			fmt.Fprintf(&text, "%s closes at %s, unless it reaches a node\n", name, time.Unix(*line.ClosesAt, 0).UTC().Format(time.RFC3339))
		case line.Reason == wire.UnsupportedKind:
			fmt.Fprintf(&text, "%s does not understand this kind of revocation; upgrade it, or revoke the user or the client\n", name)
		case line.Reason == wire.UnknownProcesses:
			fmt.Fprintf(&text, "%s may have processes without a record; if none runs: keyraft gateway write-off %s\n", oneLine(line.Gateway), name)
		default:
			fmt.Fprintf(&text, "%s fails open and never closes; if it is dead: keyraft gateway write-off %s\n", name, name)
		}
	}
	return text.String()
}

// explainLingering returns a line for each service whose open connections outlive the check of their token.
func explainLingering(receipt []json.RawMessage) string {
	var text strings.Builder
	for _, raw := range receipt {
		var line admin.Confirmation
		if json.Unmarshal(raw, &line) != nil || line.OK || line.LingerMs == nil {
			continue
		}
		name, end := oneLine(line.Gateway+" "+line.Instance), "without a time limit"
		if *line.LingerMs != wire.Unbounded {
			end = "for up to " + (time.Duration(*line.LingerMs) * time.Millisecond).String()
		}
		if line.LingersUntil != nil {
			end += ", until " + time.Unix(*line.LingersUntil, 0).UTC().Format(time.RFC3339)
		}
		fmt.Fprintf(&text, "%s: connections that are already open keep their access %s\n", name, end)
		if *line.LingerMs == wire.Unbounded {
			fmt.Fprintf(&text, "restart %s to end them; if it is dead: keyraft gateway write-off %s\n", name, name)
		}
	}
	return text.String()
}

// formatFound returns one line that says how many users, clients, sessions and refresh tokens a revocation
// matched. It returns "" if f is nil.
func formatFound(f *admin.Found) string {
	if f == nil {
		return ""
	}
	var parts []string
	for _, p := range []struct {
		n    int
		name string
	}{{f.Users, "user"}, {f.Clients, "client"}, {f.Sessions, "session"}, {f.Grants, "refresh token"}} {
		switch {
		case p.n == 1:
			parts = append(parts, "1 "+p.name)
		case p.n > 1:
			parts = append(parts, strconv.Itoa(p.n)+" "+p.name+"s")
		}
	}
	switch {
	case len(parts) > 0 && f.Complete:
		return "found: " + strings.Join(parts, ", ") + "\n"
	case len(parts) > 0:
		return "found: " + strings.Join(parts, ", ") + ", perhaps more\n"
	}
	return "found: no user or client; access tokens are not stored, but matching tokens are refused from now on\n"
}
