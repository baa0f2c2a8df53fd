package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

// helpGroup is a heading of --help, with the names of the commands below it.
type helpGroup struct {
	title    string
	commands []string
}

// helpGroups sorts the commands by task, under the path of their parent. docs/reference/cli.md has the same groups.
var helpGroups = map[string][]helpGroup{
	"keyraft": {
		{"Run Keyraft", []string{"server", "gateway", "config", "operator", "tenant"}},
		{"Act as yourself", []string{"login", "logout"}},
		{"Issue, check and revoke tokens", []string{"token", "refusals", "audit", "webhook"}},
		{"Let applications in", []string{"client", "application", "agent", "hop", "trusted-issuer", "cross-app-rule", "service-provider"}},
		{"Protect APIs", []string{"api", "scope", "catalogue", "subscription", "plan", "usage", "statement", "api-key", "key-manager"}},
		{"Let users sign in", []string{"user", "role", "group", "user-store", "identity-provider", "kerberos-realm", "scim-source"}},
		{"Move a whole configuration", []string{"apply", "export", "import"}},
		{"Do the rest", []string{"bin", "bench", "version", "completion", "man-pages", "help"}},
	},
	"keyraft operator": {
		{"Watch the cluster", []string{"status", "members", "checksum", "expiring", "log-level", "test-mail"}},
		{"Add and remove nodes", []string{"join-token", "promote", "transfer-leader", "remove"}},
		{"Back up and repair", []string{"snapshot", "resume", "repair", "reset-clock"}},
		{"Replace keys, admin tokens and the issuer", []string{"key", "admin-token", "set-issuer"}},
	},
}

func addHelpGroups(parent *cobra.Command) {
	for _, group := range helpGroups[parent.CommandPath()] {
		parent.AddGroup(&cobra.Group{ID: group.title, Title: group.title + ":"})
		for _, cmd := range parent.Commands() {
			if slices.Contains(group.commands, cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
}
