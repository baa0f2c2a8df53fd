package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/sdk/admin"
)

// resourceKind describes a kind of admin API resource, such as scopes or roles, from which its create, list,
// get, update and delete commands are built.
type resourceKind struct {
	noun, path, example string
	schema              any // a struct with the fields of a request, for --set
	fields              []resourceFlag
	columns             []column
	hasUsage            bool   // add the usage command
	forceHelp           string // help text of delete --force; "" omits the flag
	warning             string // shown before deletion

	use, key string                                                 // command name (default: noun) and identifying field (default: "name")
	flags    func(*cobra.Command)                                   // adds extra flags
	more     func(cmd *cobra.Command, members map[string]any) error // copies the extra flags into the request body

	// explain returns the consequence of the change r, of which the user must know first, or "". It may be nil.
	explain func(name string, r request) string
	// reviewed lists the methods of the writes that the server can try in a dry run.
	reviewed []string
	// nextStep returns a hint for the response to a creation, or "". It may be nil.
	nextStep func(answer json.RawMessage) string
	// notice returns the last line below a record that is shown, or "". It takes the place of nextStep, and may be nil.
	notice func(answer json.RawMessage) string
}

// printHint prints what to do next about the record in a response, if there is anything.
func (g resourceKind) printHint(a *api, answer json.RawMessage, isNew bool) {
	var hint string
	if g.notice != nil {
		hint = g.notice(answer)
	}
	if hint == "" && isNew && g.nextStep != nil {
		hint = g.nextStep(answer)
	}
	if !a.out.json {
		a.io.warn(hint)
	}
}

var allWrites = []string{"POST", "PATCH", "DELETE"}

// review is api.review for a write of this kind.
func (g resourceKind) review(ctx context.Context, a *api, name string, r admin.Request, question string) (admin.Request, error) {
	if g.explain != nil {
		a.io.warn(g.explain(name, requestOf(r)))
	}
	if slices.Contains(g.reviewed, r.Method) {
		return a.review(ctx, r, question)
	}
	return r, a.confirmChanges(admin.AccessChanges{}, question)
}

func (g resourceKind) commandName() string { return cmp.Or(g.use, g.noun) }

// resourceFlag is a flag that sets one field of a resource to a string or a list of strings.
type resourceFlag struct {
	flag, field, help string
	list              bool
}

func (f resourceFlag) add(cmd *cobra.Command) {
	if f.list {
		cmd.Flags().StringSlice(f.flag, nil, f.help+" ("+f.field+")")
	} else {
		cmd.Flags().String(f.flag, "", f.help+" ("+f.field+")")
	}
}

// newScopeCommand builds "keyraft scope", which manages a tenant's OAuth scopes.
func newScopeCommand(dial dialer) *cobra.Command {
	return resourceKind{
		noun: "scope", path: "/admin/v1/scopes", example: "orders:read --role clerk --display-name \"Read orders\"",
		schema: admin.ScopeMembers{},
		fields: []resourceFlag{
			{"display-name", "display_name", "name shown on the consent page", false},
			{"description", "description", "description shown on the consent page", false},
			{"role", "roles", "users need one of these roles; if empty, all users are allowed", true},
			{"include", "includes", "scopes that it implies", true},
			{"claim", "claims", "claims that the scope releases", true},
			{"audience", "audiences", "audiences that it adds to a token if the request names none", true},
			{"api", "api", "API that it belongs to, which need not exist yet; without one it is shared, and only for administrators to manage", false},
		},
		flags: func(cmd *cobra.Command) {
			cmd.Flags().Bool("assigned-only", false, "only for clients to which an administrator, or a subscription that names it, gives it (assigned_only)")
			addClaimFlags(cmd)
		},
		more: func(cmd *cobra.Command, members map[string]any) (err error) {
			if cmd.Flags().Changed("assigned-only") {
				if members["assigned_only"], err = cmd.Flags().GetBool("assigned-only"); err != nil {
					return err
				}
			}
			return setClaims(cmd, members)
		},
		columns: []column{
			{"NAME", "name", nil}, {"API", "api", nil}, {"ROLES", "roles", nil}, {"INCLUDES", "includes", nil}, {"DESCRIPTION", "description", nil},
		},
		hasUsage: true, reviewed: allWrites,
		warning: "New tokens and API keys no longer get this scope, unless the tenant allows it without registration.",
	}.buildCommand(dial)
}

// newRoleCommand builds "keyraft role", which manages the roles that grant scopes to users.
func newRoleCommand(dial dialer) *cobra.Command {
	return resourceKind{
		noun: "role", path: "/admin/v1/roles", example: "clerk --description \"Takes orders\"",
		schema: admin.RoleMembers{},
		fields: []resourceFlag{
			{"description", "description", "description of the role", false},
			{"keycloak-name", "keycloak_name", "its name in tokens of Keycloak's form, as ROLE or CLIENT/ROLE", false},
		},
		columns:   []column{{"NAME", "name", nil}, {"DESCRIPTION", "description", nil}},
		reviewed:  []string{"DELETE"},
		forceHelp: "delete the role even if it is in use; a scope that requires it stays restricted",
		warning:   "Its holders lose it for good, with the scopes that require it, and the access tokens that they have end.",
	}.buildCommand(dial)
}

// newGroupCommand builds "keyraft group", which manages user groups and their roles.
func newGroupCommand(dial dialer) *cobra.Command {
	return resourceKind{
		noun: "group", path: "/admin/v1/groups", example: "staff --role clerk",
		schema: admin.GroupMembers{},
		fields: []resourceFlag{
			{"description", "description", "description of the group", false}, {"role", "roles", "roles of its members", true},
		},
		columns:  []column{{"NAME", "name", nil}, {"ROLES", "roles", nil}, {"DESCRIPTION", "description", nil}},
		reviewed: []string{"PATCH", "DELETE"},
		warning:  "Its members leave it for good and lose its roles, and the access tokens that they have end.",
	}.buildCommand(dial)
}

func (g resourceKind) buildCommand(dial dialer) *cobra.Command {
	cmd := newParentCommand(g.commandName(), "Manage the "+g.noun+"s of a tenant", "  keyraft "+g.commandName()+" list",
		g.newWriteCommand(dial, "create"), g.newListCommand(dial), g.newGetCommand(dial),
		g.newWriteCommand(dial, "update"), g.newDeleteCommand(dial))
	if g.hasUsage {
		cmd.AddCommand(g.newUsageCommand(dial))
	}
	addClientFlags(cmd)
	return cmd
}

// nounWithArticle returns the resource's noun preceded by "a" or "an".
func (g resourceKind) nounWithArticle() string {
	if strings.Contains("AEIOaeio", g.noun[:1]) { // not u: "a user store"
		return "an " + g.noun
	}
	return "a " + g.noun
}

// itemPath returns the API path of the named resource. The name is base64url-encoded, so it may contain any
// character.
func (g resourceKind) itemPath(name string) string {
	return g.path + "/" + admin.EscapeName(name)
}

// newWriteCommand builds the "create" or "update" subcommand for this kind of resource, as selected by verb.
// Both subcommands have the same flags.
func (g resourceKind) newWriteCommand(dial dialer, verb string) *cobra.Command {
	create := verb == "create"
	short := "Create " + g.nounWithArticle()
	example := "  keyraft " + g.commandName() + " create " + g.example
	if !create {
		short = "Update the given fields of " + g.nounWithArticle()
		example = "  keyraft " + g.commandName() + " update " + g.example
	}

	cmd := &cobra.Command{Use: verb + " NAME", Short: short, Example: example, Args: requireArgs("NAME")}
	g.addWriteFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		members, err := g.buildBody(cmd)
		if err != nil {
			return err
		}
		if !create && len(members) == 0 {
			return usage.Errorf("nothing to change; set at least one field; see --help")
		}

		r := admin.Request{Method: "PATCH", Path: g.itemPath(args[0]), Body: members}
		if create {
			members[cmp.Or(g.key, "name")] = args[0]
			r = admin.Request{Method: "POST", Path: g.path, Query: creationQuery(cmd), Body: members}
		}

		api, err := dial(cmd)
		if err != nil {
			return err
		}
		if r, err = g.review(cmd.Context(), api, args[0], r, ""); err != nil {
			return err
		}

		answer, err := api.send(cmd.Context(), r)
		if err != nil {
			return err
		}
		err = api.printResult(answer, verb+"d "+args[0])
		g.printHint(api, answer, create)
		return err
	}
	return cmd
}

func (g resourceKind) addWriteFlags(cmd *cobra.Command) {
	for _, m := range g.fields {
		m.add(cmd)
	}
	cmd.Flags().StringArray("set", nil, setHelp)
	if g.flags != nil {
		g.flags(cmd)
	}
}

// buildBody builds the request body from all flags that were given.
func (g resourceKind) buildBody(cmd *cobra.Command) (map[string]any, error) {
	members, err := g.requestFields(cmd)
	if err != nil {
		return nil, err
	}
	if err := setFields(members, valuesOf(cmd.Flag("set")), g.schema, "description=Orders"); err != nil {
		return nil, err
	}
	if g.more != nil {
		if err := g.more(cmd, members); err != nil {
			return nil, err
		}
	}
	return members, nil
}

// requestFields returns the members for those of g.fields that were given.
func (g resourceKind) requestFields(cmd *cobra.Command) (map[string]any, error) {
	out := map[string]any{}
	for _, m := range g.fields {
		if !cmd.Flags().Changed(m.flag) {
			continue
		}
		var err error
		switch {
		case m.field == "scope": // one text, as in RFC 6749 §3.3
			out[m.field] = strings.Join(valuesOf(cmd.Flag(m.flag)), " ")
		case m.list:
			out[m.field], err = cmd.Flags().GetStringSlice(m.flag)
		default:
			out[m.field], err = cmd.Flags().GetString(m.flag)
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (g resourceKind) newListCommand(dial dialer) *cobra.Command {
	cmd := newListCommand(dial, g.commandName(), admin.Request{Method: "GET", Path: g.path}, g.columns)
	cmd.Short = "List the " + g.noun + "s of a tenant"
	return cmd
}

func (g resourceKind) newGetCommand(dial dialer) *cobra.Command {
	name, _, _ := strings.Cut(g.example, " ")
	return &cobra.Command{
		Use: "get NAME", Short: "Show one " + g.noun, Example: "  keyraft " + g.commandName() + " get " + name, Args: requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.Request{Method: "GET", Path: g.itemPath(args[0])}, g.printRecord)
		}),
	}
}

func (g resourceKind) printRecord(a *api, answer json.RawMessage) error {
	err := asObject(a, answer)
	g.printHint(a, answer, false)
	return err
}

func (g resourceKind) newUsageCommand(dial dialer) *cobra.Command {
	name, _, _ := strings.Cut(g.example, " ")
	return &cobra.Command{
		Use:     "usage NAME",
		Short:   "Show what uses " + g.nounWithArticle() + ", before it is deleted",
		Example: "  keyraft " + g.commandName() + " usage " + name,
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			return api.run(cmd.Context(), admin.Request{Method: "GET", Path: g.itemPath(args[0]) + "/usage"}, asObject)
		}),
	}
}

func (g resourceKind) newDeleteCommand(dial dialer) *cobra.Command {
	var force bool
	name, _, _ := strings.Cut(g.example, " ")
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete " + g.nounWithArticle(),
		Example: "  keyraft " + g.commandName() + " delete " + name + " --yes",
		Args:    requireArgs("NAME"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			req := admin.Request{Method: "DELETE", Path: g.itemPath(args[0]), Query: url.Values{}}
			if force {
				req.Query.Set("force", "true")
			}

			question := "Deleting " + typedArg(cmd, 0) + ": " + g.warning
			if slices.Contains(state.BinKinds(), g.commandName()) {
				return api.deleteToBin(cmd, binKind(g.commandName()), args[0], req.Query, question)
			}
			if _, err := g.review(cmd.Context(), api, args[0], req, question); err != nil {
				return err
			}
			return api.run(cmd.Context(), req, asResult("deleted "+typedArg(cmd, 0)))
		}),
	}

	if g.forceHelp != "" {
		cmd.Flags().BoolVar(&force, "force", false, g.forceHelp)
	}
	return cmd
}
