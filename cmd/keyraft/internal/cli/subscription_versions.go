package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

func addThisVersionFlag(cmd *cobra.Command, help string) {
	cmd.Flags().Bool("this-version", false, help)
}

func addAllVersionsFlag(cmd *cobra.Command, help string) {
	cmd.Flags().Bool("all-versions", false, help)
}

// chooseVersions returns the query parameter for the flag that says which versions a command is for, or "".
func chooseVersions(cmd *cobra.Command) string {
	for _, name := range []string{"this-version", "all-versions"} {
		if isSet, _ := cmd.Flags().GetBool(name); isSet { // the command may have no such flag
			return strings.ReplaceAll(name, "-", "_")
		}
	}
	return ""
}

// warnOfOtherVersions names the versions at which the subscriber keeps what a change takes from it here.
func (x subscriptionChange) warnOfOtherVersions(ctx context.Context) {
	if x.versions != "" || x.stored.collection == requestsPath {
		return
	}
	path := x.stored.collection + "/" + url.PathEscape(x.stored.ID)
	answer, err := x.send(ctx, admin.Request{Method: http.MethodGet, Path: path, Query: url.Values{"other_versions": {"true"}}})
	var found admin.Subscription
	if err != nil || json.Unmarshal(answer, &found) != nil { // that must not keep the change from being made
		return
	}

	var names []string
	for _, other := range found.OtherVersions {
		if other.State == x.stored.State {
			names = append(names, other.API)
		}
	}
	if len(names) > 0 {
		x.io.warn(oneLine(fmt.Sprintf("warning: its subscription stays %s at %s; --all-versions changes every version",
			x.stored.State, strings.Join(names, ", "))))
	}
}

// failIfVersionIsLeft fails after a block that the server could not take to every version.
func failIfVersionIsLeft(show view) view {
	return func(a *api, answer json.RawMessage) error {
		err := show(a, answer)
		var block admin.Subscription
		if json.Unmarshal(answer, &block) != nil {
			return err
		}
		for _, warning := range block.Warnings {
			if strings.HasPrefix(warning, "another version") {
				return fmt.Errorf("blocked, but %s", oneLine(warning))
			}
		}
		return err
	}
}
