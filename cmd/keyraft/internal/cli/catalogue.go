package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

const cataloguePath = "/devportal/v1/apis"

// newCatalogueCommand builds "keyraft catalogue", which shows a developer the APIs that she may use.
func newCatalogueCommand(dial dialer) *cobra.Command {
	var search string
	list := &cobra.Command{
		Use: "list", Short: "List the APIs that you may use", Args: requireArgs(), Example: "  keyraft catalogue list --search orders",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			r := admin.Request{Method: http.MethodGet, Path: cataloguePath}
			if search != "" {
				r.Query = map[string][]string{"search": {search}}
			}
			return api.printList(cmd.Context(), r, 0, []column{
				{"NAME", "name", nil}, {"VERSION", "version", nil}, {"ADDRESS", "address", nil}, {"SUBSCRIPTION", "subscription", nil},
				{"DEPRECATED", "deprecated", nil}, {"SUNSET", "sunset_at", formatUnixTime}, {"SUMMARY", "summary", nil},
			}, "no such APIs are open to you")
		}),
	}
	list.Flags().StringVar(&search, "search", "", "show only entries whose name contains this text (case-insensitive)")

	get := func(suffix string) requestBuilder {
		return func(_ *cobra.Command, args []string) (admin.Operation, error) {
			return admin.Request{Method: http.MethodGet, Path: cataloguePath + "/" + admin.EscapeName(args[0]) + suffix}, nil
		}
	}
	cmd := newParentCommand("catalogue", "Find the APIs that you may use", "  keyraft catalogue list", list,
		&cobra.Command{
			Use: "get API", Short: "Show an API with its contact and operations", Args: requireArgs("API"),
			Example: "  keyraft catalogue get orders", RunE: runRequest(dial, get(""), asCataloguePage),
		},
		&cobra.Command{
			Use: "download API", Short: "Print an API's OpenAPI document, in JSON", Args: requireArgs("API"),
			Example: "  keyraft catalogue download orders > orders.json",
			RunE: runRequest(dial, get("/document"), func(a *api, answer json.RawMessage) error {
				return a.out.printJSON(bytes.TrimSpace(answer))
			}),
		})
	addClientFlags(cmd)
	return cmd
}

// asCataloguePage prints an API's facts, a table of its operations, and its description.
func asCataloguePage(a *api, answer json.RawMessage) error {
	if a.out.json {
		return a.out.printJSON(answer)
	}

	var facts map[string]any
	var page struct {
		Description string
		Scopes      []struct{ Name string }
		Versions    []struct{ Name string }
		Plans       []json.RawMessage
		Operations  []struct {
			Method, Target, Summary string
			UsersOnly               bool `json:"users_only"`
			Public                  bool
			Scopes                  []string
			ScopeSets               [][]string `json:"scope_sets"`
		}
	}
	for _, into := range []any{&facts, &page} {
		if err := json.Unmarshal(answer, into); err != nil {
			return fmt.Errorf("the response is not an entry of the catalogue: %w", err)
		}
	}

	var scopes []string
	for _, scope := range page.Scopes {
		scopes = append(scopes, scope.Name)
	}
	for _, name := range []string{"summary", "description", "operations", "plans", "can_try"} {
		delete(facts, name)
	}
	facts["scopes"] = strings.Join(scopes, " ")
	if len(page.Versions) > 0 {
		var versions []string
		for _, version := range page.Versions {
			versions = append(versions, version.Name)
		}
		facts["versions"] = strings.Join(versions, " ")
	}

	var head json.RawMessage
	var rows []json.RawMessage
	var operations []map[string]string
	for _, o := range page.Operations {
		for _, set := range o.ScopeSets {
			o.Scopes = append(o.Scopes, strings.Join(set, " + "))
		}
		if o.Public {
			o.Scopes = []string{"no token needed"}
		}
		needs := strings.Join(o.Scopes, ", ")
		if o.UsersOnly {
			needs = strings.TrimSpace(needs + " (users only)")
		}
		operations = append(operations, map[string]string{
			"method": o.Method, "target": o.Target, "scopes": needs, "summary": o.Summary,
		})
	}
	if err := convertJSON(facts, &head); err != nil {
		return err
	}
	if err := convertJSON(operations, &rows); err != nil {
		return err
	}

	var description strings.Builder
	for line := range strings.Lines(page.Description) {
		description.WriteString(oneLine(strings.TrimRight(line, "\r\n")) + "\n")
	}

	if err := a.out.printObject(head); err != nil {
		return err
	}
	if len(page.Plans) > 0 {
		if err := a.out.write("\n"); err != nil {
			return err
		}
		if err := a.out.printTable(page.Plans, planColumns, ""); err != nil {
			return err
		}
	}

	if err := a.out.write("\n"); err != nil {
		return err
	}
	columns := []column{{"METHOD", "method", nil}, {"TARGET", "target", nil}, {"SCOPES", "scopes", nil}, {"SUMMARY", "summary", nil}}
	if err := a.out.printTable(rows, columns, "it lists no operations"); err != nil {
		return err
	}
	return a.out.write(strings.TrimSuffix("\n"+description.String(), "\n") + "\n")
}

// suggestSubscription returns the next step after the creation of an API that admits nobody yet, or "".
func suggestSubscription(answer json.RawMessage) string {
	var created struct {
		Name, Subscription, Succeeds string
		Operations                   []struct{ Public, Closed bool }
	}
	if json.Unmarshal(answer, &created) != nil || created.Succeeds != "" {
		return ""
	}
	if created.Subscription == "" || created.Subscription == "open" {
		return ""
	}

	what := "it"
	needsToken := len(created.Operations) == 0
	for _, o := range created.Operations {
		if o.Public {
			what = "the operations that are not public"
		} else if !o.Closed {
			needsToken = true
		}
	}
	if !needsToken {
		return ""
	}

	name := "NAME"
	if plainWord.MatchString(created.Name) {
		name = created.Name
	}
	return fmt.Sprintf("Only subscribers can call %[2]s. Add one with 'keyraft subscription create %[1]s --application NAME', "+
		"or admit all with 'keyraft api update %[1]s --subscription open'.", name, what)
}
