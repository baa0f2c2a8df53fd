package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/oauth"
)

const ownerHelp = `API developer who may change it: a user, "group NAME" or "client ID"; an API developer can name only a group of hers`

// addAccessFlags adds the flags that say who may call an API, and who decides that.
func addAccessFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("subscription", "", "how a caller gets a subscription: approval (the default), self_service, or open if it needs none (subscription)")
	f.String("subscription-role", "", "with self_service: role that an application's owner needs; others need an approval (subscription_role)")
	f.StringSlice("open-to", nil, "with --subscription open: other servers' key managers whose every client may call it (open_to)")
	f.Bool("any-audience", false, "let --open-to count without an audience: any token passes that names no particular API (any_audience)")
	f.String("visibility", "", "who finds it in the catalogue: all (the default), roles, or only its subscribers (visibility)")
	f.StringSlice("visible-role", nil, "roles that find it in the catalogue; implies --visibility roles (visible_roles)")
	f.Bool("partners", false, "let partners find it and ask for it, or call it if it is open; --visible-role partner implies this (partners)")
	f.Bool("public-docs", false, "let everybody read it in the catalogue, without an account; implies --partners (public_docs)")
	f.Bool("sandbox", false, "accept sandbox keys (sandbox)")
	f.String("owner", "", ownerHelp+" (owner)")
}

// setAccessFields copies the flags of addAccessFlags into the request body, if they were given.
func setAccessFields(cmd *cobra.Command, members map[string]any) error {
	for flag, member := range map[string]string{"subscription-role": "subscription_role", "owner": "owner"} {
		if f := cmd.Flag(flag); f.Changed {
			members[member] = f.Value.String()
		}
	}

	if f := cmd.Flag("subscription"); f.Changed {
		policy := strings.ReplaceAll(f.Value.String(), "-", "_")
		if !slices.Contains([]string{"approval", "self_service", "open"}, policy) {
			return usage.Errorf("--subscription %q is not known; use approval, self_service or open", f.Value)
		}
		members["subscription"] = policy
	}

	if f := cmd.Flag("open-to"); f.Changed {
		members["open_to"] = append([]string{}, valuesOf(f)...)
	}
	if f := cmd.Flag("visible-role"); f.Changed {
		members["visibility"] = "roles"
		members["visible_roles"] = valuesOf(f)
		if slices.Contains(valuesOf(f), oauth.RolePartner) {
			members["partners"] = true
		}
	}
	if f := cmd.Flag("visibility"); f.Changed {
		if members["visibility"] = f.Value.String(); f.Value.String() != "roles" && members["visible_roles"] == nil {
			members["visible_roles"] = []string{}
		}
	}

	if cmd.Flag("public-docs").Value.String() == "true" {
		members["partners"] = true
	}
	return setTypedFields(cmd, members, map[string]string{
		"sandbox": "sandbox", "partners": "partners", "public-docs": "public_docs", "any-audience": "any_audience",
	})
}
