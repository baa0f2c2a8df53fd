package cli

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"
)

// The flags that say whether approved subscribers get the scopes that a write brings to an API.
const (
	grantNewScopesFlag    = "grant-new-scopes"
	withholdNewScopesFlag = "withhold-new-scopes"
)

// addNewScopesFlags adds both flags to the commands that can bring a scope to an API that has subscribers.
func addNewScopesFlags(root *cobra.Command) {
	commands := []*cobra.Command{findChild(root, "apply")}
	if api := findChild(root, "api"); api != nil {
		for _, verb := range []string{"create", "update", "new-version", "import"} {
			commands = append(commands, findChild(api, verb))
		}
	}

	for _, cmd := range commands {
		if cmd == nil { // only the command that runs is built
			continue
		}
		cmd.Flags().Bool(grantNewScopesFlag, false, "give an API's new scopes to its approved subscribers, unless their subscription names its own")
		cmd.Flags().Bool(withholdNewScopesFlag, false, "keep an API's new scopes from its approved subscribers, even if they lose a call by that")
		cmd.MarkFlagsMutuallyExclusive(grantNewScopesFlag, withholdNewScopesFlag)
	}
}

// readNewScopesAnswer returns the query parameter for the flag that is set, or "".
func readNewScopesAnswer(cmd *cobra.Command) string {
	for _, flag := range []string{grantNewScopesFlag, withholdNewScopesFlag} {
		if isSet, _ := cmd.Flags().GetBool(flag); isSet { // false if there is no such flag
			return strings.ReplaceAll(flag, "-", "_") + "=true"
		}
	}
	return ""
}

// withNewScopesAnswer returns the path of r with the user's answer, if r writes an API.
func (a *api) withNewScopesAnswer(r request) string {
	path, query, _ := strings.Cut(r.path, "?")
	writesAPI := strings.HasPrefix(path, "/admin/v1/apis") || path == "/admin/v1/api-imports"
	if a.newScopes == "" || !writesAPI || r.method == http.MethodGet {
		return r.path
	}
	return path + "?" + strings.TrimPrefix(query+"&"+a.newScopes, "&")
}
