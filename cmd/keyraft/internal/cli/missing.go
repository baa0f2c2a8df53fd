package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/sdk/admin"
)

const createMissingFlag = "create-missing"

// missingRecord is a scope, role or group that a request names and the tenant does not have.
type missingRecord struct {
	Kind, Name string
	API        string // that a scope would belong to
}

// addCreateMissing adds --create-missing to the commands whose records can name scopes, roles or groups.
func addCreateMissing(root *cobra.Command) {
	nouns := []string{
		"api", "client", "agent", "scope", "group", "key-manager", "trusted-issuer", "cross-app-rule",
		"identity-provider", "service-provider", "user-store", "kerberos-realm",
	}
	for _, parent := range root.Commands() {
		for _, cmd := range parent.Commands() {
			if slices.Contains(nouns, parent.Name()) && slices.Contains([]string{"create", "update", "permit"}, cmd.Name()) {
				cmd.Flags().Bool(createMissingFlag, false, "create the scopes, roles and groups that it names and that do not exist, without asking; a new scope requires no role")
			}
		}
	}
}

// callCreatingMissing sends a request. In a command with --create-missing, it offers to create what the request names
// and the tenant lacks.
func (a *api) callCreatingMissing(ctx context.Context, r request) (json.RawMessage, error) {
	answer, err := a.callConfirming(ctx, r)
	if a.createMissing == nil || r.method == http.MethodGet {
		return answer, err
	}
	if err == nil {
		return a.completeClient(ctx, answer), nil
	}

	refusal, ok := errors.AsType[*apiError](err)
	if !ok || len(refusal.missing) == 0 {
		return nil, err
	}
	if !a.mayCreate(refusal.missing) {
		return nil, fmt.Errorf("%w; --%s creates it", err, createMissingFlag)
	}
	if err := a.createRecords(ctx, refusal.missing); err != nil {
		return nil, err
	}
	return a.callConfirming(ctx, r)
}

// unknownScopesOf returns the scopes that a response about a client reports as not registered.
func unknownScopesOf(answer json.RawMessage) []string {
	var client admin.ClientWithSecret
	_ = json.Unmarshal(answer, &client) // other responses report none
	return client.UnknownScopes
}

// completeClient offers to register the unknown scopes of a client that has been stored, and returns the response
// to print. It never fails, because that response may be the only one with the client's secret.
func (a *api) completeClient(ctx context.Context, answer json.RawMessage) json.RawMessage {
	var missing []missingRecord
	for _, name := range unknownScopesOf(answer) {
		missing = append(missing, missingRecord{Kind: importer.KindScope, Name: name})
	}
	if len(missing) == 0 || !a.mayCreate(missing) {
		return answer
	}
	if err := a.createRecords(ctx, missing); err != nil {
		_, _ = fmt.Fprintln(a.io.Err, "warning:", err)
		return answer
	}
	var members map[string]json.RawMessage
	var warnings []string
	if json.Unmarshal(answer, &members) != nil || json.Unmarshal(members["warnings"], &warnings) != nil {
		return answer
	}
	delete(members, "unknown_scopes")
	delete(members, "warnings")
	if warnings = slices.DeleteFunc(warnings, func(w string) bool { return strings.HasPrefix(w, "unknown_scopes:") }); len(warnings) > 0 {
		members["warnings"], _ = json.Marshal(warnings)
	}
	answer, _ = json.Marshal(members) // cannot fail for what was just decoded
	return answer
}

// mayCreate reports whether the flag or the user allows creating the records.
func (a *api) mayCreate(missing []missingRecord) bool {
	if *a.createMissing || !a.io.Interactive || a.dryRun != "" {
		return *a.createMissing
	}
	question := "These do not exist and will be created, so check their spelling:"
	for _, m := range missing {
		if question += "\n  " + oneLine(m.Kind+" "+m.Name); m.Kind == importer.KindScope {
			question += " (it will require no role)"
		}
	}
	return new(confirmation).confirm(a.io, question) == nil
}

func (a *api) createRecords(ctx context.Context, missing []missingRecord) error {
	for _, m := range missing {
		title := oneLine(m.Kind + " " + m.Name)
		members := map[string]any{"name": m.Name}
		if m.API != "" {
			members["api"] = m.API
		}
		if _, err := a.callPatiently(ctx, requestOf(importer.NewCreation(m.Kind, members))); err != nil {
			return fmt.Errorf("create the %s: %w", title, err)
		}
		verb := "created"
		if a.dryRun != "" {
			verb = "would create"
		}
		_, _ = fmt.Fprintln(a.io.Err, verb, title)
	}
	return nil
}
