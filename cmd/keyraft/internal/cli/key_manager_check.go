package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newKeyManagerCheckCommand(c console, dial dialer) *cobra.Command {
	var client, secretFile, userClient, userSecretFile, tokenFile, idTokenFile, refreshTokenFile, redirectURI string
	var scopes, audience, properties []string
	var save, signIn bool
	cmd := &cobra.Command{
		Use: "check NAME", Short: "Try a key manager's tokens at an API, and propose the settings that it needs",
		Long: `Test a key manager. The check creates a client there, gets a token, and calls an API with an
audience and a scope as a gateway would. Then it asks for a scope too many, revokes the token,
updates the client, renews its secret, and deletes it. If it cannot delete the client, it names it.

With --sign-in it prints a URL at which you sign in as a user of that server. It then tries her
access token at an operation for users, refreshes it, and looks whether her other tokens are
refused. You can also give it her tokens in files.

If the server has no registration, name a client for machines with --client-id, and one for users
with --user-client-id. The check neither changes nor deletes them.`,
		Example: "  keyraft key-manager check partner --scope orders:read --audience https://orders.example --save\n" +
			"  keyraft key-manager check partner --sign-in\n" +
			"  keyraft key-manager check partner --client-id shop --secret-file shop.secret \\\n" +
			"    --sign-in --user-client-id web --user-secret-file web.secret --redirect-uri https://web.example/callback",
		Args: requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			body, fields := map[string]any{}, map[string]any{}
			if err := setFields(fields, properties, nil, "application_type=web"); err != nil {
				return err
			}
			for field, file := range map[string]string{
				"client_secret": secretFile, "user_client_secret": userSecretFile,
				"token": tokenFile, "id_token": idTokenFile, "refresh_token": refreshTokenFile,
			} {
				if file == "" {
					continue
				}
				secret, err := readSecretFile(file)
				if err != nil {
					return err
				}
				body[field] = secret
			}
			for flag, member := range map[string]map[string]any{
				"client-id": {"client_id": client}, "scope": {"scopes": scopes}, "audience": {"audience": audience},
				"set": {"additional_properties": fields}, "user-client-id": {"user_client_id": userClient},
			} {
				if cmd.Flags().Changed(flag) {
					maps.Copy(body, member)
				}
			}
			switch {
			case signIn && tokenFile+idTokenFile+refreshTokenFile != "":
				return usage.Errorf("either use --sign-in, or give her tokens in files")
			case signIn:
				if err := signInForCheck(cmd.Context(), c, api, args[0], redirectURI, body); err != nil {
					return err
				}
				if cmd.Context().Err() != nil { // she has given up, but the client must go
					cmd.SetContext(context.WithoutCancel(cmd.Context()))
				}
			case redirectURI != "":
				return usage.Errorf("--redirect-uri is for --sign-in")
			case userClient != "" && tokenFile == "":
				return usage.Errorf("--user-client-id is for --sign-in or --access-token-file")
			}
			return runCheck(c, cmd, api, args[0], body, save)
		}),
	}
	fl := cmd.Flags()
	fl.StringVar(&client, "client-id", "", "a client that exists at the key manager, to use instead of a new one (client_id)")
	fl.StringVar(&secretFile, "secret-file", "", "file with that client's secret (client_secret)")
	fl.StringVar(&userClient, "user-client-id", "", "the client at which users sign in, if that is another one (user_client_id)")
	fl.StringVar(&userSecretFile, "user-secret-file", "", "file with that client's secret, unless it is public (user_client_secret)")
	fl.BoolVar(&signIn, "sign-in", false, "sign a user in with your browser, and try her tokens too")
	fl.StringVar(&redirectURI, "redirect-uri", "", "for --sign-in; by default a free port of 127.0.0.1. For another host, you paste the address at which the browser ends")
	fl.StringVar(&tokenFile, "access-token-file", "", "file with a user's access token, in place of --sign-in (token)")
	fl.StringVar(&idTokenFile, "id-token-file", "", "file with her ID token (id_token)")
	fl.StringVar(&refreshTokenFile, "refresh-token-file", "", "file with her refresh token, which is not used up (refresh_token)")
	fl.StringSliceVar(&scopes, "scope", nil, "scopes to ask for; by default one that the server seems to have")
	fl.StringSliceVar(&audience, "audience", nil, "the audience of your API or gateways; by default that of an API which takes the key manager")
	fl.StringArrayVar(&properties, "set", nil, "a field of the client, as name=value (additional_properties)")
	fl.BoolVar(&save, "save", false, "save the settings that the check proposes; a terminal asks by default")
	return cmd
}

// signInForCheck lets a user sign in at a key manager, and adds the result to the body of its check. Once the sign-in has begun, it
// returns no error, because only the check deletes the client for it.
func signInForCheck(ctx context.Context, c console, api *api, name, redirectURI string, body map[string]any) error {
	at, err := url.Parse(cmp.Or(redirectURI, "http://127.0.0.1:0/callback"))
	if err != nil {
		return usage.Errorf("--redirect-uri needs a URL, such as http://127.0.0.1:8400/callback")
	}

	ended := make(chan string, 1)
	var listener net.Listener
	if at.Scheme == "http" && slices.Contains([]string{"127.0.0.1", "::1", "localhost"}, at.Hostname()) { // RFC 8252 §7.3
		if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(at.Hostname(), cmp.Or(at.Port(), "80"))); err != nil {
			return fmt.Errorf("%w; choose another port in --redirect-uri", err)
		}
		defer func() { _ = listener.Close() }()
		if at.Port() == "0" {
			at.Host = listener.Addr().String()
		}
	}

	var begun struct{ URL, Ticket string }
	call := admin.BeginCheckSignIn(name, admin.CheckSignInRequest{}).WithBody(overlay(body, map[string]any{"redirect_uri": at.String()}))
	if err := api.sendAs(ctx, call, &begun); err != nil {
		return err
	}

	_, _ = fmt.Fprintf(c.Err, "Open this URL, and sign in as a user of %s:\n\n  %s\n\n", oneLine(name), oneLine(begun.URL))
	if listener != nil {
		server := &http.Server{Handler: catchRedirect(begun.URL, ended), ReadHeaderTimeout: time.Minute}
		go func() { _ = server.Serve(listener) }() // it ends with the listener
	} else {
		_, _ = fmt.Fprint(c.Err, "Then paste the address at which the browser ends, even if it shows an error: ")
		go func() {
			line, _ := bufio.NewReader(c.In).ReadString('\n') // without a line, nobody has signed in
			ended <- strings.TrimSpace(line)
		}()
	}

	const patience = 10 * time.Minute
	body["ticket"] = begun.Ticket
	select {
	case body["redirected_to"] = <-ended:
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return nil
}

// catchRedirect passes on the first request that has the state of the authorization request.
func catchRedirect(request string, ended chan<- string) http.HandlerFunc {
	_, query, _ := strings.Cut(request, "?")
	asked, _ := url.ParseQuery(query) // a node has written it
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != asked.Get("state") {
			http.NotFound(w, r)
			return
		}
		_, _ = io.WriteString(w, "The check goes on in your terminal. You can close this page.\n")
		select {
		case ended <- r.URL.String():
		default:
		}
	}
}

// offerCheck runs the check of a new key manager if the user wants that, and otherwise says how to.
func offerCheck(c console, cmd *cobra.Command, api *api, name string, isWanted bool) error {
	mayAsk := !cmd.Flags().Changed("check") && !api.out.json
	if isWanted || mayAsk && agrees(c, "A check can now create a client there, try it and delete it again.") {
		return runCheck(c, cmd, api, name, nil, false)
	}
	if !api.out.json {
		cmd.PrintErrf("test it with 'keyraft key-manager check %s'\n", shellWord(name))
	}
	return nil
}

// agrees asks at a terminal, and is false anywhere else.
func agrees(c console, offer string) bool {
	return c.Interactive && new(confirmation).confirm(c, offer) == nil
}

// checkStep is one finding of a key manager's check.
type checkStep struct {
	Step, Works, Detail, Command string
	OK                           bool
	Settings                     map[string]any
}

// printCommands prints each command of the chosen steps once.
func printCommands(c console, heading string, steps []checkStep, isChosen func(checkStep) bool) {
	var printed []string
	for _, step := range steps {
		if step.Command == "" || !isChosen(step) || slices.Contains(printed, step.Command) {
			continue
		}
		if printed = append(printed, step.Command); len(printed) == 1 {
			_, _ = fmt.Fprintf(c.Err, "\n%s\n", heading)
		}
		_, _ = fmt.Fprintf(c.Err, "  # %s\n  %s\n", oneLine(step.Step), oneLine(step.Command))
	}
}

// runCheck prints a key manager's check and offers to save its proposals. It fails if a fault remains.
func runCheck(c console, cmd *cobra.Command, api *api, name string, body map[string]any, save bool) error {
	call := admin.CheckKeyManager(name, admin.KeyManagerCheck{})
	answer, err := api.send(cmd.Context(), call.WithBody(body))
	if err != nil {
		return err
	}
	var lines []json.RawMessage
	var steps []checkStep
	if json.Unmarshal(answer, &lines) != nil || json.Unmarshal(answer, &steps) != nil {
		return errors.New("the response is not a report")
	}
	var verdict []checkStep // with the command that repeats the check
	if len(steps) > 0 && steps[0].Step == "verdict" {
		verdict, steps = steps[:1], steps[1:]
		if !api.out.json {
			lines = lines[1:]
			_, _ = fmt.Fprintf(c.Out, "%s\n\n", oneLine(verdict[0].Detail))
		}
	}

	columns := []column{
		{"STEP", "step", nil}, {"OK", "ok", nil}, {"WORKS", "works", nil}, {"FOUND", "detail", nil}, {"WHAT TO DO", "fix", nil},
	}
	if err := api.out.printTable(lines, columns, "nothing to check"); err != nil {
		return err
	}
	patch, failed, mended := map[string]any{}, 0, 0
	var untested, limits []string
	for _, step := range steps {
		mergeSettings(patch, step.Settings)
		if step.Works == "untested" {
			untested = append(untested, step.Step)
		}
		if step.Works == "no" && step.OK {
			limits = append(limits, step.Step)
		}
		if !step.OK {
			failed++
		}
		if !step.OK && step.Settings != nil {
			mended++
		}
	}
	if len(untested) > 0 {
		_, _ = fmt.Fprintf(c.Err, "\nuntested: %s\n", oneLine(strings.Join(untested, ", ")))
	}
	if len(limits) > 0 {
		_, _ = fmt.Fprintf(c.Err, "\nlimitations, which keep no token from working: %s\n", oneLine(strings.Join(limits, ", ")))
	}
	printCommands(c, "proposed settings:", steps, func(step checkStep) bool { return step.Settings != nil })
	failedFirst := slices.Concat(
		slices.DeleteFunc(slices.Clone(steps), func(step checkStep) bool { return step.OK }), verdict, steps)
	printCommands(c, "to go further:", failedFirst, func(step checkStep) bool { return step.Settings == nil })
	if len(patch) > 0 {
		isSaved, err := offerSettings(cmd.Context(), c, api, name, patch, save)
		if err != nil || isSaved && failed == mended {
			return err
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d steps went wrong", failed, len(steps))
	}
	return nil
}

// mergeSettings joins two merge patches that delete nothing.
func mergeSettings(into, patch map[string]any) {
	for name, value := range patch {
		old, hasOld := into[name].(map[string]any)
		if inner, ok := value.(map[string]any); ok && hasOld {
			mergeSettings(old, inner)
		} else {
			into[name] = value
		}
	}
}

func offerSettings(ctx context.Context, c console, api *api, name string, patch map[string]any, save bool) (isSaved bool, err error) {
	call := admin.PatchKeyManager(name, nil, patch)
	c.warn(explainKeyManagerChange(name, requestOf(call)))
	if !save && !agrees(c, "They can be saved now.") {
		_, _ = fmt.Fprintln(c.Err, "nothing was saved; run these commands, or the check with --save; a script may also need --yes")
		return false, nil
	}
	if _, err := api.review(ctx, call, ""); err != nil {
		return false, err
	}
	if _, err := api.send(ctx, call); err != nil {
		return false, err
	}
	_, _ = fmt.Fprintln(c.Err, "saved")
	return true, nil
}
