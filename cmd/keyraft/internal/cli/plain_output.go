package cli

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/internal/match"
)

// Tables are for people, and leave out what only programs need. --output json has everything, as the admin API names it.

// builtInManager is what people call the key manager that the admin API calls resident.
const builtInManager = "built-in"

// isInternal reports whether a table leaves out this member of a record.
func isInternal(record map[string]json.RawMessage, name string) bool {
	switch name {
	case "seq", "head":
		return record["seq"] != nil
	case "generation": // "client approve --generation" needs it
		return string(record["approved"]) != "false"
	case "settings": // a tenant has them as members too
		return record["defaults"] != nil && record["hosts"] != nil
	case "owner_name": // it stands in place of the ID
		return record["owner"] != nil
	}
	return false
}

// valueForPeople returns a member of a record, with the names by which people know an owner and the built-in key manager.
func valueForPeople(record map[string]json.RawMessage, name string) json.RawMessage {
	resident := []byte(strconv.Quote(match.Resident))
	namesManager := name == "key_manager" || name == "key_managers"
	if bytes.Equal(record["type"], resident) {
		namesManager = name == "name" || name == "type"
	}

	switch {
	case name == "owner" && record["owner_name"] != nil:
		return record["owner_name"]
	case namesManager:
		return bytes.ReplaceAll(record[name], resident, []byte(strconv.Quote(builtInManager)))
	}
	return record[name]
}

// withoutUnusedColumns leaves out the columns about models unless a row has a value for them.
func withoutUnusedColumns(columns []column, rows []map[string]json.RawMessage) []column {
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		hasValue := func(row map[string]json.RawMessage) bool { return formatCell(row[c.field]) != "-" }
		return slices.Contains([]string{"model_tokens", "model_token_rate", "models"}, c.field) && !slices.ContainsFunc(rows, hasValue)
	})
}

// resolveBuiltIn gives the built-in key manager its name in the admin API, wherever a command line names it.
func resolveBuiltIn(cmd *cobra.Command, args []string) {
	if strings.HasPrefix(cmd.CommandPath(), "keyraft key-manager ") && len(args) > 0 && args[0] == builtInManager {
		args[0] = match.Resident
	}

	for _, f := range givenFlags(cmd) {
		values := valuesOf(f)
		if i := slices.Index(values, builtInManager); i >= 0 && baseFlagName(f) == "key-manager" {
			values[i] = match.Resident
			setValues(f, values)
		}
	}
}
