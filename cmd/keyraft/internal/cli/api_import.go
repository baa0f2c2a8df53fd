package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

func newAPIImportCommand(c console, dial dialer) *cobra.Command {
	var body admin.APIImport
	var schemes []string
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Create or update an API from an OpenAPI document or apictl's api.yaml",
		Long: `Create or update an API from an OpenAPI 2 or 3 document in JSON or YAML, or from the
api.yaml of an apictl project. A document may refer to files below its folder.
Missing scopes are created with the API, and belong to it. The command prints each
difference and what it could not convert. Whatever you have changed by hand stays. An
administrator's import stops at an API that belongs to a developer.`,
		Example: "  keyraft api import openapi.yaml --dry-run\n  keyraft api import openapi.yaml --name orders --scheme api_key=orders:read",
		Args:    requireArgs("FILE"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			out, err := newPrinter(cmd, c.Out)
			if err != nil {
				return err
			}
			if body.Document, err = readAPIDocument(args[0]); err != nil {
				return err
			}

			body.Schemes = map[string]*string{}
			for _, text := range schemes {
				scheme, scope, hasScope := strings.Cut(text, "=")
				if body.Schemes[scheme] = nil; hasScope {
					body.Schemes[scheme] = &scope
				}
			}

			members := map[string]any{}
			if err := convertJSON(body, &members); err != nil {
				return err
			}
			if err := setAccessFields(cmd, members); err != nil {
				return err
			}

			answer, err := api.importAPI(cmd.Context(), members)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}

			err = printAPIImport(cmd, out, answer)
			if !out.json && !*body.DryRun {
				api.io.warn(suggestConfirmation(answer))
			}
			return err
		}),
	}

	addAccessFlags(cmd)
	f := cmd.Flags()
	f.StringVar(&body.Name, "name", "", "name of the API; by default, it is made from the document's title")
	f.StringVar(&body.Succeeds, "succeeds", "", "earlier version, whose subscribers it gets, and the settings that the document lacks")
	f.StringVar(&body.Context, "context", "", "path below which the API is served, instead of the document's")
	f.StringVar(&body.Address, "address", "", "URL that the catalogue shows, instead of the document's")
	f.StringVar(&body.Backend, "backend", "", "URL to which the gateways' reverse proxy passes requests; a path in it replaces the context")
	f.StringVar(&body.SandboxBackend, "sandbox-backend", "", `like --backend, for sandbox keys; "proxy" if another proxy routes them by key type`)
	f.StringSliceVar(&body.Audience, "audience", nil, "accepted token audiences")
	f.StringSliceVar(&body.KeyManagers, "key-manager", nil, "key managers whose tokens the API accepts")
	f.StringArrayVar(&schemes, "scheme", nil, `"NAME=SCOPE": accept a token with this scope in place of a security scheme, also in later imports; "NAME=" accepts any token, and "NAME" undoes it; may be repeated (schemes)`)
	body.Overwrite = f.Bool("overwrite", false, "also replace the operations and settings that were changed by hand")
	body.DryRun = f.Bool("dry-run", false, "show the differences and change nothing")

	return cmd
}

// importAPI is runReviewed for an import, whose dry run is a member of its body.
func (a *api) importAPI(ctx context.Context, members map[string]any) (json.RawMessage, error) {
	call := admin.ImportAPI(admin.APIImport{})
	if members["dry_run"] == true {
		answer, err := a.send(ctx, call.WithBody(members))
		a.io.warn(describeAccess(accessChangesIn(answer)))
		return answer, err
	}

	trial := maps.Clone(members)
	trial["dry_run"] = true
	answer, err := a.try(ctx, call.WithBody(trial).Untyped())
	if err != nil {
		return nil, err
	}

	// While the user thinks about the question, a colleague can change the API.
	var report admin.APIImportReport
	isAsked := !a.yes && accessChangesIn(answer).NeedsConfirmation
	if isAsked && json.Unmarshal(answer, &report) == nil && report.Fingerprint != "" {
		members["expect"] = report.Fingerprint
	}
	r, err := a.reviewAnswer(answer, call.WithBody(members), "")
	if err != nil {
		return nil, err
	}
	return a.send(ctx, r)
}

// readAPIDocument reads a file, or the api.yaml in a project's folder, with the files that it refers to.
func readAPIDocument(path string) (string, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		path = filepath.Join(path, "api.yaml")
	}
	text, err := usage.ReadFile(path, apiimport.MaxDocument)
	if err != nil {
		return "", err
	}

	read := apiimport.ReadBelow(filepath.Dir(path))
	document, err := apiimport.AttachFiles(filepath.Base(path), string(text), read)
	if err == nil {
		document, err = apiimport.AttachDefinition(document, read)
	}
	if err != nil {
		return "", usage.Errorf("%s: %v", path, err)
	}
	return document, nil
}

func printAPIImport(cmd *cobra.Command, out printer, answer json.RawMessage) error {
	if out.json {
		return out.printJSON(answer)
	}

	var report admin.APIImportReport
	if err := json.Unmarshal(answer, &report); err != nil {
		return fmt.Errorf("read the report: %w", err)
	}

	var lines []string
	for _, change := range report.Changes {
		lines = append(lines, oneLine(formatAPIChange(change)))
	}
	for _, note := range report.Notes {
		text := wordForCommand(cmd, note.Detail)
		if note.Further != nil {
			note.Place += fmt.Sprintf(" and %d more", *note.Further)
		}
		if note.Line != nil {
			text = fmt.Sprintf("line %d, %s: %s", *note.Line, note.Place, text)
		}
		lines = append(lines, "note: "+oneLine(text))
	}

	if report.DryRun {
		report.Result = "would be " + report.Result
	}
	lines = append(lines, fmt.Sprintf("API %s %s; operations: %d, closed: %d, public: %d\n",
		oneLine(report.Name), report.Result, report.Operations, report.Closed, report.Public))
	return out.write(strings.Join(lines, "\n"))
}

func formatAPIChange(change admin.APIChange) string {
	name, before, after := change.Kind+" "+change.Name, change.Before, change.After
	if change.Kind == "setting" && change.Name == "description" {
		before, after = fmt.Sprintf("%.80s", before), fmt.Sprintf("%.80s", after)
	}
	switch change.Action {
	case "add":
		return strings.TrimSuffix("+ "+name+": "+after, ": ")
	case "remove":
		return "- " + name + ": " + before
	case "keep":
		return fmt.Sprintf("! %s: kept as set by hand (%s); the document has: %s", name, cmp.Or(before, "removed"), cmp.Or(after, "nothing"))
	}
	return "~ " + name + ": " + before + " -> " + after
}
