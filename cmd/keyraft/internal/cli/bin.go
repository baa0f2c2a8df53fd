package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/sdk/admin"
)

// binKind is a kind of record that goes to the bin when it is deleted. It is also the name of that kind's command.
type binKind string

const (
	purgeFlag     = "purge"
	ignoreBinFlag = "ignore-bin"
)

// newBinCommand builds "keyraft bin", which lists deleted records.
func newBinCommand(dial dialer) *cobra.Command {
	var kind, search string
	list := &cobra.Command{
		Use: "list", Short: "List the deleted records that you can undelete",
		Example: "  keyraft bin list\n  keyraft bin list --kind user --search alice", Args: requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if kind != "" && !slices.Contains(state.BinKinds(), kind) {
				return usage.Errorf("--kind must be one of %s", strings.Join(state.BinKinds(), ", "))
			}

			items, err := api.list(cmd.Context(), binKind(kind).listRequest(search), 0)
			if status := admin.StatusOf(err); kind == "" && (status == http.StatusUnauthorized || status == http.StatusForbidden) {
				items, err = api.list(cmd.Context(), binKind(state.BinApplication).listRequest(search), 0) // a developer's token
			}
			if err != nil {
				return err
			}
			return api.out.printTable(items, []column{
				{"KIND", "kind", nil}, {"NAME", "name", nil}, {"ID", "id", nil}, {"DELETED", "deleted_at", formatUnixTime},
				{"BY", "deleted_by", nil}, {"UNTIL", "expires_at", formatUnixTime}, {"ENTRY", "entry", nil},
			}, "no deleted records")
		}),
	}
	list.Flags().StringVar(&kind, "kind", "", "show only one kind: "+strings.Join(state.BinKinds(), ", "))
	list.Flags().StringVar(&search, "search", "", "show only entries whose name contains this text (case-insensitive)")

	cmd := newParentCommand("bin", "List deleted records, which you can undelete or purge", "  keyraft bin list", list,
		newBinPurgeCommand(dial))
	cmd.Long = `A deleted application, client, user or API stays in the bin for 30 days. A key manager, an
identity provider, and from feature level 3 an API that keeps requests from another, stay until
they are purged. 'keyraft KIND undelete NAME' brings one back, and 'keyraft bin purge ENTRY'
erases it. See docs/operate/undo-a-deletion.md.`
	addClientFlags(cmd)
	return cmd
}

func newBinPurgeCommand(dial dialer) *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge ENTRY", Short: "Erase a deleted record for good",
		Long:    "Erase a deleted record for good. ENTRY is what 'keyraft bin list' shows in that column. No record\nin use changes.",
		Example: "  keyraft bin purge Y2xpZW50IDQyIGJpbGxpbmc --yes", Args: requireArgs("ENTRY"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			const question = "This erases the deleted record."
			answer, err := api.erase(cmd.Context(), admin.PurgeBinEntry(args[0]).Request, question)
			if status := admin.StatusOf(err); status == http.StatusUnauthorized || status == http.StatusForbidden {
				asDeveloper := admin.Request{Method: http.MethodDelete, Path: "/devportal/v1/bin/" + url.PathEscape(args[0])}
				if own, errOwn := api.erase(cmd.Context(), asDeveloper, question); admin.StatusOf(errOwn) != status {
					answer, err = own, errOwn
				}
			}
			if err != nil {
				return err
			}
			return api.printResult(answer, "purged "+args[0])
		}),
	}
	return cmd
}

// addBinCommands adds the command undelete, and the flag --purge of delete, for each kind of record that the bin holds.
func addBinCommands(root *cobra.Command, dial dialer) {
	for _, kind := range state.BinKinds() {
		parent := findChild(root, kind)
		if parent == nil {
			continue
		}
		deletion := findChild(parent, "delete")
		deletion.Flags().Bool(purgeFlag, false, "erase the one in use instead of keeping it in the bin; if there is none, the one in the bin")
		_, example, _ := strings.Cut(deletion.Example, " delete ")
		parent.AddCommand(binKind(kind).newUndeleteCommand(dial, strings.Fields(example)[0]))
	}
	for _, kind := range []string{state.BinKeyManager, state.BinIdentityProvider} {
		if parent := findChild(root, kind); parent != nil {
			findChild(parent, "create").Flags().Bool(ignoreBinFlag, false, "add it even if a deleted one in the bin has its issuer")
		}
	}
}

// creationQuery returns the query parameters that the flags of a create command ask for.
func creationQuery(cmd *cobra.Command) url.Values {
	if isIgnored, _ := cmd.Flags().GetBool(ignoreBinFlag); isIgnored { // false if there is no such flag
		return url.Values{"ignore_bin": {"true"}}
	}
	return nil
}

func (k binKind) noun() string {
	return strings.NewReplacer("-", " ", state.BinAPI, "API").Replace(string(k))
}

// listRequest returns the request for the deleted records of this kind, or of all kinds if k is "".
func (k binKind) listRequest(search string) admin.Request {
	req := admin.ListBin(nil).Request
	if k == state.BinApplication {
		req.Path = "/devportal/v1/bin"
	}
	req.Query = url.Values{}
	for name, value := range map[string]string{"kind": string(k), "search": search} {
		if value != "" {
			req.Query.Set(name, value)
		}
	}
	return req
}

// deletionOf returns the request that deletes a record. Its path is that of the record.
func (k binKind) deletionOf(id string) admin.Request {
	return map[binKind]admin.Request{
		state.BinApplication: applicationRequest("DELETE", nil, id), state.BinClient: admin.DeleteClient(id, nil).Request,
		state.BinUser: admin.DeleteUser(id, nil).Request, state.BinAPI: admin.DeleteAPI(id, nil).Request,
		state.BinKeyManager: admin.DeleteKeyManager(id, nil).Request, state.BinIdentityProvider: admin.DeleteIdentityProvider(id, nil).Request,
	}[k]
}

// findInBin returns the deleted records with the ID in text, or else those with this name. An ID wins, as for other records.
func (a *api) findInBin(ctx context.Context, k binKind, text string) (found []admin.DeletedRecord, err error) {
	name := strings.TrimPrefix(text, "@")
	var named []admin.DeletedRecord
	err = a.eachItem(ctx, k.listRequest(name), 0, func(item json.RawMessage) bool {
		var record admin.DeletedRecord
		_ = json.Unmarshal(item, &record) // what is no record matches nothing
		if record.ID == text {
			found = append(found, record)
		} else if record.Name == name || k == state.BinUser && strings.EqualFold(record.Name, name) {
			named = append(named, record)
		}
		return true
	})
	if len(found) == 0 {
		return named, err
	}
	return found, err
}

// resolveInBin returns the one ID of the deleted records that text names, or text itself if there is none, for the server to judge.
func (a *api) resolveInBin(ctx context.Context, k binKind, text string) (string, error) {
	found, err := a.findInBin(ctx, k, text)
	switch {
	case err != nil || len(found) == 0:
		return text, err
	case slices.ContainsFunc(found, func(other admin.DeletedRecord) bool { return other.ID != found[0].ID }):
		return "", fmt.Errorf("%q is ambiguous: the bin has %d %ss of this name; give one of the IDs that 'keyraft bin list' shows",
			text, len(found), k.noun())
	}
	return found[0].ID, nil
}

func (k binKind) newUndeleteCommand(dial dialer, example string) *cobra.Command {
	var entry string
	cmd := &cobra.Command{
		Use: "undelete NAME", Short: "Bring a deleted " + k.noun() + " back from the bin, disabled",
		Long: "Bring a deleted " + k.noun() + " back from the bin, by its name or its ID. It comes back disabled,\n" +
			"and its earlier tokens stay revoked. See docs/operate/undo-a-deletion.md.",
		Example: "  keyraft " + string(k) + " undelete " + example, Args: requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			id, err := api.resolveInBin(cmd.Context(), k, args[0])
			if err != nil {
				return err
			}
			req := admin.Request{Method: http.MethodPost, Path: k.deletionOf(id).Path + "/undelete"}
			if entry != "" {
				req.Query = url.Values{"entry": {entry}}
			}
			if k == state.BinAPI { // even a disabled one restricts its audiences
				if _, err := api.review(cmd.Context(), req, ""); err != nil {
					return err
				}
			}

			answer, err := api.send(cmd.Context(), req)
			if err != nil {
				return err
			}
			if err := api.printSummary(answer, "undeleted "+args[0]); err != nil {
				return err
			}

			var record struct{ Warnings []string }
			_ = json.Unmarshal(answer, &record) // the record is back, with or without warnings
			for _, warning := range record.Warnings {
				api.suggest(cmd, "warning: "+oneLine(warning))
			}
			api.suggest(cmd, "It is disabled. To enable it: "+k.commandLine(cmd, "enable", id))
			return nil
		}),
	}
	cmd.Flags().StringVar(&entry, "entry", "", "which of several with this ID, as 'keyraft bin list' shows it; by default the last deleted")
	return cmd
}

// plainWord matches what a shell needs no quotes for.
var plainWord = lazyregexp.New(`^\w[\w.@:/-]*$`)

// commandLine returns another command for the record that cmd has dealt with. It keeps the typed name, unless that needs quotes, or
// is for the bin, where several records can have it.
func (k binKind) commandLine(cmd *cobra.Command, verb, id string) string {
	name := typedArg(cmd, 0)
	if !plainWord.MatchString(name) || verb == "undelete" {
		name = shellWord(id)
	}
	line := "keyraft " + string(k) + " " + verb + " " + name
	if cmd.Flags().Changed("tenant") {
		line += " --tenant " + shellWord(cmd.Flag("tenant").Value.String())
	}
	return line
}

// suggest prints the next step on standard error, unless a program reads the output.
func (a *api) suggest(cmd *cobra.Command, text string) {
	if !a.out.json {
		cmd.PrintErrln(text)
	}
}

func isPurging(cmd *cobra.Command) bool {
	purges, _ := cmd.Flags().GetBool(purgeFlag) // false if there is no such flag
	return purges
}

// deleteToBin deletes or purges the record with this ID, and says how to undo that. query may be nil.
func (a *api) deleteToBin(cmd *cobra.Command, k binKind, id string, query url.Values, question string) error {
	ctx, req := cmd.Context(), k.deletionOf(id)
	req.Query = query
	if isPurging(cmd) {
		return a.purge(cmd, k, withParameter(req, "purge"), question)
	}
	if _, err := a.review(ctx, req, question); err != nil {
		return err
	}
	if err := a.run(ctx, req, asResult("deleted "+typedArg(cmd, 0))); err != nil {
		return err
	}
	found, _ := a.findInBin(ctx, k, id) // an agent, for example, is not kept; and the deletion is done even if this fails
	if len(found) == 0 || found[0].ID != id {
		return nil
	}

	if opens := found[len(found)-1].Opens; len(opens) > 0 {
		a.io.warn("Gateways refuse its requests while it is in the bin. Once it is purged, they go to: " + oneLine(strings.Join(opens, ", ")))
	}
	a.suggest(cmd, "To undo this: "+k.commandLine(cmd, "undelete", id))
	return nil
}

// purge sends the deletion req, which has the option purge. If no record has that ID, it looks for the typed name in the bin.
func (a *api) purge(cmd *cobra.Command, k binKind, req admin.Request, question string) error {
	ctx, name := cmd.Context(), typedArg(cmd, 0)
	if k == state.BinKeyManager {
		question += " With --purge, its revocations and blocks are forgotten: if you add its server again, revoked tokens can pass."
	}

	answer, err := a.erase(ctx, req, question)
	if admin.StatusOf(err) == http.StatusNotFound {
		id, errName := a.resolveInBin(ctx, k, name)
		if errName != nil {
			return errName
		}
		if id == name {
			return err
		}
		req.Path = k.deletionOf(id).Path
		answer, err = a.erase(ctx, req, question)
	}
	if err != nil {
		return err
	}
	if left, _ := a.findInBin(ctx, k, name); len(left) > 0 { // the purge is done even if this fails
		cmd.PrintErrln("note: the bin still has an earlier " + k.noun() + " of this name; 'keyraft bin list' shows it")
	}
	return a.printResult(answer, "purged "+name)
}

// erase reviews a purge, and sends it.
func (a *api) erase(ctx context.Context, req admin.Request, question string) (json.RawMessage, error) {
	if _, err := a.review(ctx, req, question); err != nil {
		return nil, err
	}
	if a.lacksYes() { // a node of format 2 lists no purge
		return nil, errAlwaysNeedsYes
	}
	return a.send(ctx, req)
}
