package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
)

// asApplication prints an application. Below it, it says how to replace the secrets that a former member of its team could know.
func asApplication(a *api, answer json.RawMessage) error {
	var app struct {
		ID    string
		Known *struct {
			Left    []struct{ User, Username, Group string }
			Keys    []struct{ ID string }
			APIKeys []struct{ ID string } `json:"api_keys"`
		} `json:"known_secrets"`
	}
	if err := json.Unmarshal(answer, &app); err != nil || app.Known == nil || a.out.json {
		return a.printResult(answer, "")
	}
	var names []string
	for _, l := range app.Known.Left {
		names = append(names, cmp.Or(l.Username, l.User, "the group "+l.Group))
	}
	lines := []string{"", oneLine("Former members of the team could know its secrets: " + strings.Join(names, ", ") + ". Replace them:")}
	for _, k := range app.Known.Keys {
		lines = append(lines, fmt.Sprintf("  keyraft application key rotate-secret %s %s --keep 0", shellWord(app.ID), shellWord(k.ID)))
	}
	for _, k := range app.Known.APIKeys {
		lines = append(lines, fmt.Sprintf("  keyraft api-key regenerate %s %s", shellWord(app.ID), shellWord(k.ID)))
	}
	return cmp.Or(a.printResult(answer, ""), a.out.write(strings.Join(lines, "\n")+"\n"))
}
