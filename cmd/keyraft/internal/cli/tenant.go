package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// newTenantCommand builds "keyraft tenant", which creates, changes, suspends and deletes tenants.
func newTenantCommand(c console, dial dialer) *cobra.Command {
	cluster := dial.forCluster()
	cmd := newParentCommand("tenant", "Manage tenants, each with its own issuer, signing keys, users and settings", "  keyraft tenant list",
		newTenantCreateCommand(cluster), newTenantListCommand(cluster), newTenantGetCommand(dial), newTenantUpdateCommand(dial),
		newTenantSwitchCommand(cluster, "suspend"), newTenantSwitchCommand(cluster, "resume"),
		newTenantDeleteCommand(c, cluster), newTenantTokenCommand(c, cluster))
	cmd.Long = `Manage tenants. A tenant is served under /t/ID or at the root of its own host, and signs
tokens with its own signing keys. Use --tenant to select a tenant in other commands. See
docs/operate/tenants.md.`
	addClientFlags(cmd)
	return cmd
}

// tenantFlags holds the flags for a tenant's hosts and branding.
type tenantFlags struct {
	hosts    []string
	branding map[string]*string // by field name
}

func (f *tenantFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.String("display-name", "", "display name (display_name)")
	fl.StringSliceVar(&f.hosts, "host", nil, "host names of the tenant (hosts)")
	fl.StringArray("set", nil, setHelp)
	f.branding = map[string]*string{
		"name":       fl.String("brand", "", "name on its pages (branding.name)"),
		"logo_uri":   fl.String("logo", "", "https URL of the logo on its pages (branding.logo_uri)"),
		"accent":     fl.String("accent", "", "colour of buttons, such as #0a7d32 (branding.accent)"),
		"background": fl.String("background", "", "background colour (branding.background)"),
	}
}

// requestFields builds the request body from the flags, and from the FIELD=VALUE pairs among the arguments.
func (f *tenantFlags) requestFields(cmd *cobra.Command, pairs []string) (map[string]any, error) {
	out, branding := map[string]any{}, map[string]any{}
	for flag, member := range map[string]string{"brand": "name", "logo": "logo_uri", "accent": "accent", "background": "background"} {
		if cmd.Flags().Changed(flag) {
			branding[member] = *f.branding[member]
		}
	}
	if len(branding) > 0 {
		out["branding"] = branding
	}
	if cmd.Flags().Changed("host") {
		out["hosts"] = slices.DeleteFunc(append([]string{}, f.hosts...), func(h string) bool { return h == "" })
	}
	if name := cmd.Flag("display-name"); name.Changed {
		out["display_name"] = name.Value.String()
	}
	return out, setFields(out, slices.Concat(valuesOf(cmd.Flag("set")), pairs), admin.TenantChange{}, "access_token_lifetime=10m")
}

func newTenantCreateCommand(dial dialer) *cobra.Command {
	var flags tenantFlags
	cmd := &cobra.Command{
		Use: "create ID [FIELD=VALUE...]", Short: "Create a tenant",
		Long: `Create a tenant. The ID is part of its paths and its issuer and cannot be changed. You can
add settings in the same form as for 'keyraft tenant update'.`,
		Example: "  keyraft tenant create acme --display-name \"Acme Ltd\"\n  keyraft tenant create acme --host login.acme.example --accent '#0a7d32' access_token_lifetime=10m",
		Args:    requireFirstArg("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			members, err := flags.requestFields(cmd, args[1:])
			if err != nil {
				return err
			}
			members["id"] = args[0]

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			creation := admin.CreateTenant(admin.TenantCreation{}).WithBody(members)
			return api.runReviewed(cmd.Context(), creation, "", asResult("created "+args[0]))
		},
	}
	flags.add(cmd)
	return cmd
}

func newTenantListCommand(dial dialer) *cobra.Command {
	cmd := newListCommand(dial, "tenant", admin.ListTenants(nil), []column{
		{"ID", "id", nil}, {"NAME", "display_name", nil}, {"STATE", "state", nil}, {"ISSUER", "issuer", nil}, {"HOSTS", "hosts", nil},
	})
	cmd.Short = "List the tenants"
	return cmd
}

// reachRecordOf leaves the chosen tenant's path for that of the cluster if the record is another tenant's. Its own stays there, since
// its administrators are known nowhere else.
func (a *api) reachRecordOf(tenant string) {
	if a.prefix != "/t/"+url.PathEscape(tenant) {
		a.prefix = ""
	}
}

func newTenantGetCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "get TENANT",
		Short:   "Show one tenant and its settings",
		Example: "  keyraft tenant get default",
		Args:    requireArgs("TENANT"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			api.reachRecordOf(args[0])
			return api.run(cmd.Context(), admin.GetTenant(args[0]), asObject)
		}),
	}
}

func newTenantUpdateCommand(dial dialer) *cobra.Command {
	var flags tenantFlags
	cmd := &cobra.Command{
		Use: "update TENANT [FIELD=VALUE...]", Aliases: []string{"set"}, Short: "Update the given settings, hosts or branding of a tenant",
		Long: `Update the given settings, hosts or branding of a tenant. A setting needs no --set before it. Its
value is a word, a list with commas, or JSON, and null resets it to its default. The settings
are described in docs/reference/tenant-settings.md.`,
		Example: "  keyraft tenant update default refresh_token_lifetime=24h grant_types=authorization_code,refresh_token\n" +
			"  keyraft tenant update default 'client_id_metadata_documents=[\"app.example\"]' refresh_grace=null\n" +
			"  keyraft tenant update acme --host login.acme.example --logo https://acme.example/logo.svg",
		Args: requireFirstArg("TENANT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			members, err := flags.requestFields(cmd, args[1:])
			if err != nil {
				return err
			}
			if len(members) == 0 {
				return usage.Errorf("nothing to change; set at least one field; see --help")
			}

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			api.reachRecordOf(args[0])
			change := admin.PatchTenant(args[0], nil, admin.TenantChange{}).WithBody(members)
			return api.runReviewed(cmd.Context(), change, "", asResult("updated"))
		},
	}
	flags.add(cmd)
	return cmd
}

// requireFirstArg is requireArgs for a command that takes any number of further arguments.
func requireFirstArg(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error { return requireArgs(name)(cmd, args[:min(len(args), 1)]) }
}

// newTenantSwitchCommand builds "keyraft tenant suspend" or "resume", depending on verb.
func newTenantSwitchCommand(dial dialer, verb string) *cobra.Command {
	short, alias := "Refuse all tokens and logins of a tenant until it is resumed", "disable"
	if verb == "resume" {
		short, alias = "Resume a suspended tenant; its existing tokens become valid again", "enable"
	}
	cmd := &cobra.Command{
		Use: verb + " TENANT", Aliases: []string{alias}, Short: short, Example: "  keyraft tenant " + verb + " acme", Args: requireArgs("TENANT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			call := admin.ResumeTenant(args[0])
			if verb == "suspend" {
				call = admin.SuspendTenant(args[0], nil)
			}
			return dial.run(cmd, call, asSummary(strings.TrimSuffix(verb, "e")+"ed "+args[0]))
		},
	}
	return cmd
}

// deletionPollInterval is how often the CLI polls the progress of a tenant deletion.
const deletionPollInterval = 500 * time.Millisecond

func newTenantDeleteCommand(c console, dial dialer) *cobra.Command {
	var prompt confirmation
	var params admin.DeleteTenantParams
	var noWait bool
	var wait, timeout string
	cmd := &cobra.Command{
		Use: "delete TENANT", Short: "Delete a tenant and all its data",
		Long: `Delete a tenant and all its data: users, clients, keys, applications and audit log. Its
tokens are revoked, and --wait gateways shows who may still accept them, such as a node
in outage mode. The data is removed in the background, and this command shows the
progress. Interrupting the command does not stop the deletion.

The clients of its applications at third-party key managers are deleted first. An
unreachable key manager is retried for seven days. --abandon leaves those clients in place
and records each in the audit log; you can also pass it later.`,
		Example: "  keyraft tenant delete acme --force\n  keyraft tenant delete acme --abandon\n  keyraft tenant delete acme --force --yes --no-wait",
		Args:    requireArgs("TENANT"),
		RunE: func(cmd *cobra.Command, args []string) error {
			limit, err := parseWaitFlags(wait, timeout)
			if err != nil {
				return err
			}
			params.Wait = wait
			params.Timeout = limit
			confirm := prompt.confirm
			if params.Force { // without it, only an empty tenant is deleted
				confirm = prompt.insist
			}
			if err := confirm(c, "Deleting "+oneLine(args[0])+" and all its data. This cannot be undone; 'keyraft tenant suspend' is reversible."); err != nil {
				return err
			}
			begun := args[0] + " is being deleted; 'keyraft tenant get " + args[0] + "' shows the progress"
			if wait != "" {
				return dial.run(cmd, admin.DeleteTenant(args[0], &params), asReceipt(true, begun+"\n"))
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.send(cmd.Context(), admin.DeleteTenant(args[0], &params))
			if err != nil {
				return err
			}
			if noWait {
				return api.printSummary(answer, begun)
			}
			if err := api.awaitDeletion(cmd.Context(), args[0]); err != nil {
				return err
			}
			return api.printResult(nil, "deleted "+args[0])
		},
	}
	prompt.add(cmd)
	cmd.Flags().BoolVar(&params.Force, "force", false, "delete the tenant even if it has users, clients or other data")
	cmd.Flags().BoolVar(&params.Abandon, "abandon", false, "leave clients in place at unreachable key managers")
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait for the deletion to finish")
	cmd.Flags().StringVar(&wait, "wait", "", "set to gateways to show the receipt instead of the progress")
	cmd.Flags().StringVar(&timeout, "timeout", "5s", "how long to wait for the gateways")
	return cmd
}

// awaitDeletion waits until the tenant is deleted and shows the progress.
func (a *api) awaitDeletion(ctx context.Context, id string) error {
	pr := a.io.startProgress("deleting "+oneLine(id), 0)
	defer pr.Stop()

	for {
		answer, err := a.send(ctx, admin.GetTenant(id))
		if admin.StatusOf(err) == http.StatusNotFound {
			return nil
		}
		if err != nil {
			return err
		}
		var t admin.Tenant
		if err := json.Unmarshal(answer, &t); err != nil {
			return err
		}

		remainders := []string{}
		for _, kind := range slices.Sorted(maps.Keys(t.Deletion.Remaining)) {
			remainders = append(remainders, fmt.Sprintf("%d %s", t.Deletion.Remaining[kind], oneLine(kind)))
		}
		status := fmt.Sprintf("%d rows removed, left: %s", t.Deletion.Removed, strings.Join(remainders, ", "))
		if t.Deletion.PendingDeletions > 0 {
			status += fmt.Sprintf("; clients to be deleted at key managers: %d", t.Deletion.PendingDeletions)
		}
		for _, change := range t.Deletion.PendingChanges {
			if change.Error != "" {
				status += fmt.Sprintf(" (%s: %s; --abandon leaves them there)", oneLine(change.KeyManager), oneLine(change.Error))
				break
			}
		}
		pr.SetStatus(status)

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(deletionPollInterval):
		}
	}
}

// newTenantTokenCommand builds "keyraft tenant token", which manages admin tokens limited to one tenant.
func newTenantTokenCommand(c console, dial dialer) *cobra.Command {
	return adminTokens{
		use: "token", path: "tenant token", tenantArg: []string{"TENANT"}, example: " acme", short: "Manage admin tokens that are limited to one tenant",
	}.buildCommand(c, dial)
}

// newOperatorTokenCommand builds "keyraft operator admin-token", which manages cluster-wide admin tokens.
func newOperatorTokenCommand(c console, dial dialer) *cobra.Command {
	return adminTokens{
		use: "admin-token", path: "operator admin-token", short: "Manage the admin tokens of the whole cluster",
	}.buildCommand(c, dial)
}

// adminTokens builds the create, list and delete commands for tenant or cluster admin tokens.
type adminTokens struct {
	use, path, short, example string
	tenantArg                 []string // name of the argument that identifies the tenant; nil for the tokens of the cluster
}

func (t adminTokens) buildCommand(c console, dial dialer) *cobra.Command {
	example := "  keyraft " + t.path
	return newParentCommand(t.use, t.short, example+" list"+t.example, t.create(dial, example),
		t.list(dial, example), t.delete(c, dial, example))
}

func (t adminTokens) create(dial dialer, example string) *cobra.Command {
	var name, ttl string
	var backupOnly, readOnly, revokeOnly bool
	cmd := &cobra.Command{
		Use: strings.Join(append([]string{"create"}, t.tenantArg...), " "), Short: "Create an admin token; it is shown only once",
		Example: example + " create" + t.example + " --name CI --ttl 720h", Args: requireArgs(t.tenantArg...),
		RunE: func(cmd *cobra.Command, args []string) error {
			if tenant, _ := cmd.Flags().GetString("tenant"); t.tenantArg == nil && tenant != "" && tenant != "default" {
				return usage.Errorf("this token would be for the whole cluster; run 'keyraft tenant token create %s'", oneLine(tenant))
			}

			body := admin.TenantTokenRequest{Name: name, RevokeOnly: optional(revokeOnly)}
			if backupOnly {
				body.BackupOnly = &backupOnly
			}
			if readOnly {
				body.ReadOnly = &readOnly
			}
			if ttl != "" {
				body.TTL = ttl
			}

			call := admin.CreateOperatorToken(body)
			if t.tenantArg != nil {
				call = admin.CreateTenantToken(args[0], body)
			}
			return dial.run(cmd, call, asObject)
		},
	}

	cmd.Flags().StringVar(&name, "name", "", "name that describes the token's purpose (name)")
	cmd.Flags().StringVar(&ttl, "ttl", "", "lifetime, such as 720h; by default the token never expires (ttl)")
	cmd.Flags().BoolVar(&readOnly, "read-only", false, "let the token read and make dry runs, but get no secret (read_only)")
	cmd.Flags().BoolVar(&revokeOnly, "revoke-only", false, "let the token revoke people and read receipts, and do nothing else (revoke_only)")
	if t.tenantArg == nil {
		cmd.Flags().BoolVar(&backupOnly, "backup-only", false, "let the token take backups and do nothing else (backup_only)")
	}
	return cmd
}

func (t adminTokens) list(dial dialer, example string) *cobra.Command {
	columns := []column{
		{"ID", "id", nil}, {"NAME", "name", nil}, {"CREATED", "created_at", formatUnixTime}, {"EXPIRES", "expires_at", formatUnixTime},
		{"READ ONLY", "read_only", nil}, {"REVOKE ONLY", "revoke_only", nil},
	}
	if t.tenantArg == nil {
		columns = append(columns, column{"BACKUP ONLY", "backup_only", nil})
	}
	return &cobra.Command{
		Use:     strings.Join(append([]string{"list"}, t.tenantArg...), " "),
		Short:   "List admin tokens, without the tokens themselves",
		Example: example + " list" + t.example,
		Args:    requireArgs(t.tenantArg...),
		RunE: runListFor(dial, func(args []string) admin.Operation {
			if t.tenantArg != nil {
				return admin.ListTenantTokens(args[0], nil)
			}
			return admin.ListOperatorTokens(nil)
		}, columns, "no admin tokens"),
	}
}

func (t adminTokens) delete(c console, dial dialer, example string) *cobra.Command {
	var prompt confirmation
	names := append(append([]string{}, t.tenantArg...), "ADMIN-TOKEN")
	cmd := &cobra.Command{
		Use:     strings.Join(append([]string{"delete"}, names...), " "),
		Short:   "Revoke an admin token",
		Example: example + " delete" + t.example + " CI",
		Args:    requireArgs(names...),
		RunE: func(cmd *cobra.Command, args []string) error {
			warning := "Every node will refuse this token from now on."
			if t.tenantArg == nil {
				warning += " All join tokens end with it."
			}
			if err := prompt.confirm(c, warning); err != nil {
				return err
			}
			id := args[len(args)-1]
			call := admin.DeleteOperatorToken(id)
			if t.tenantArg != nil {
				call = admin.DeleteTenantToken(args[0], id)
			}
			return dial.run(cmd, call, asResult("deleted "+id))
		},
	}
	prompt.add(cmd)
	return cmd
}
