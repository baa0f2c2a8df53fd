package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/docs"
	"github.com/keyraft/keyraft/server/config"
)

var addNames = flag.Bool("add-names", false, "add the public names that are new to their list")

// The test is here because only this package has the tree of commands.
const (
	repositoryRoot  = "../../../../"
	publicNamesFile = repositoryRoot + "test/arch/testdata/public_names.txt"
	removedHeading  = "### Removed names"
)

// TestPublicNamesStay fails if a name that programs may use is gone, and the changelog does not say so. The members of an
// audit row's before and after are the names of stored fields, which never go (TestProtobufSchema).
func TestPublicNamesStay(t *testing.T) {
	t.Parallel()
	current := slices.Concat(listCommandNames(), listSettingNames(), listMetricNames(t), listAPINames(t), listWireNames())
	listed := strings.Split(strings.TrimSpace(readRepositoryFile(t, publicNamesFile)), "\n")

	working := slices.Concat(current, listInheritedFlags())
	assert.Empty(t, findUnannounced(listed, working, readRepositoryFile(t, repositoryRoot+"CHANGELOG.md")),
		"these names are gone; bring them back, or give each in backticks under %q in CHANGELOG.md, with its upgrade step", removedHeading)

	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(listed, current))))
	if *addNames {
		require.NoError(t, os.WriteFile(publicNamesFile, []byte(strings.Join(all, "\n")+"\n"), 0o644))
		return
	}
	assert.Empty(t, subtract(all, listed), "these names are new; run make golden")
}

func TestOnlyTheChangelogLetsANameGo(t *testing.T) {
	t.Parallel()
	listed := []string{"command keyraft a", "command keyraft a --x", "command keyraft b", "command keyraft b --y", "schema API.old"}
	changelog := "`API.old` is mentioned.\n" + removedHeading + "\n- `keyraft a`, `keyraft b`\n## Older\n`keyraft b --y`\n"

	gone := findUnannounced(listed, []string{"command keyraft b"}, changelog)
	assert.Equal(t, []string{"command keyraft b --y", "schema API.old"}, gone)
}

func TestAMemberCannotLeaveByAnotherReference(t *testing.T) {
	t.Parallel()
	namesWith := func(schema string) []string {
		items := map[string]any{"items": map[string]any{"$ref": "#/components/schemas/" + schema}}
		return listMemberNames("schema API", map[string]any{"properties": map[string]any{"operations": items}})
	}

	gone := findUnannounced(namesWith("Wide"), namesWith("Narrow"), "")
	assert.Equal(t, []string{"schema API.operations is Wide"}, gone)
}

// findUnannounced returns the listed names that are neither current nor announced as removed. A name that was removed takes
// its flags and members along.
func findUnannounced(listed, current []string, changelog string) []string {
	var announcements string
	for _, section := range strings.Split(changelog, removedHeading)[1:] {
		text, _, _ := strings.Cut(section, "\n#")
		announcements += text
	}

	gone := subtract(listed, current)
	announced := slices.DeleteFunc(slices.Clone(gone), func(line string) bool {
		_, name, _ := strings.Cut(line, " ")
		return !strings.Contains(announcements, "`"+name+"`")
	})
	return slices.DeleteFunc(gone, func(line string) bool {
		return slices.ContainsFunc(announced, func(whole string) bool {
			return line == whole || strings.HasPrefix(line, whole+" ") || strings.HasPrefix(line, whole+".")
		})
	})
}

func subtract(names, others []string) []string {
	sorted := slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}

func readRepositoryFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

// listCommandNames returns the commands, with their aliases and flags. Those of "keyraft bench" are not stable.
func listCommandNames() (names []string) {
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		if strings.HasPrefix(cmd.CommandPath(), "keyraft bench") {
			return
		}

		name := "command " + cmd.CommandPath()
		names = append(names, name)
		for _, alias := range cmd.Aliases {
			names = append(names, "command "+cmd.Parent().CommandPath()+" "+alias)
		}
		names = append(names, listFlagNames(cmd, cmd.LocalFlags())...)
	})
	return names
}

// listInheritedFlags returns each command's global flags, which can stand in for one that it had itself.
func listInheritedFlags() (names []string) {
	walkCommands(newRootCommand(console{}, deps{}), func(cmd *cobra.Command) {
		names = append(names, listFlagNames(cmd, cmd.InheritedFlags())...)
	})
	return names
}

func listFlagNames(cmd *cobra.Command, flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) {
		names = append(names, "command "+cmd.CommandPath()+" --"+f.Name)
		if f.Shorthand != "" {
			names = append(names, "command "+cmd.CommandPath()+" -"+f.Shorthand)
		}
	})
	return names
}

// listSettingNames returns the keys and variables of nodes and gateways.
func listSettingNames() (names []string) {
	row := regexp.MustCompile("(?m)^\\| `([a-z0-9_.]+)` \\|[^|]*`(KEYRAFT_\\w+)`")
	ofNodes, ofGateways, _ := strings.Cut(config.ReferencePage(), "\n## Gateway")
	for program, page := range map[string]string{"node": ofNodes, "gateway": ofGateways} {
		for _, m := range row.FindAllStringSubmatch(page, -1) {
			names = append(names, program+"-setting "+m[1], "variable "+m[2])
		}
	}
	return names
}

// listMetricNames reads the reference, which a test in test/e2e compares with running programs.
func listMetricNames(t *testing.T) (names []string) {
	page := readRepositoryFile(t, repositoryRoot+"docs/reference/metrics.md")
	for _, m := range regexp.MustCompile("`(keyraft_[a-z0-9_]*[a-z0-9])`").FindAllStringSubmatch(page, -1) {
		names = append(names, "metric "+m[1])
	}
	return names
}

// listAPINames returns the operations and schemas of the OpenAPI document, which has the gateway protocol and audit rows too.
func listAPINames(t *testing.T) (names []string) {
	text, err := docs.OpenAPI()
	require.NoError(t, err)
	var document struct {
		Paths      map[string]map[string]any
		Components map[string]map[string]any
	}
	require.NoError(t, json.Unmarshal(text, &document))

	for route, operations := range document.Paths {
		for method, operation := range operations {
			names = append(names, listMemberNames("operation "+strings.ToUpper(method)+" "+route, operation)...)
		}
	}
	for kind, components := range document.Components {
		for name, component := range components {
			names = append(names, listMemberNames(strings.TrimSuffix(kind, "s")+" "+name, component)...)
		}
	}
	return names
}

// listMemberNames returns name, and below it the parameters, members and allowed values in a part of the OpenAPI document.
func listMemberNames(name string, part any) []string {
	names := []string{name}
	switch part := part.(type) {
	case []any:
		for _, item := range part {
			names = append(names, listMemberNames(name, item)...)
		}
	case map[string]any:
		if parameter, ok := part["name"].(string); ok && part["in"] != nil {
			name += " " + parameter
			names = append(names, name)
		}
		for _, key := range slices.Sorted(maps.Keys(part)) {
			names = append(names, listNamesAtKey(name, key, part[key])...)
		}
	}
	return slices.Compact(names)
}

// sharedPart matches the references to headers and to the answers for errors, which nearly every operation has.
var sharedPart = regexp.MustCompile(`^#/components/(responses/[A-Z]+[0-9]{3}|schemas/Problem|headers/.*)$`)

func listNamesAtKey(name, key string, value any) (names []string) {
	switch key {
	case "properties":
		for member, schema := range value.(map[string]any) {
			names = append(names, listMemberNames(name+"."+member, schema)...)
		}
	case "enum":
		for _, allowed := range value.([]any) {
			names = append(names, strings.TrimSpace(fmt.Sprint(name, " =", allowed)))
		}
	case "operationId":
		names = append(names, fmt.Sprint(name, " as ", value))
	case "$ref":
		if parameter, ok := strings.CutPrefix(value.(string), "#/components/parameters/"); ok {
			names = append(names, name+" with "+parameter)
		} else if target := value.(string); !sharedPart.MatchString(target) {
			// The members are listed under the target, which may live on elsewhere when this place takes another one.
			names = append(names, name+" is "+path.Base(target))
		}
	case "headers":
		for header := range value.(map[string]any) {
			if strings.HasPrefix(header, "X-Keyraft-") {
				names = append(names, name+" header "+header)
			}
		}
		names = append(names, listMemberNames(name, value)...)
	case "example", "examples", "default":
	default:
		names = listMemberNames(name, value)
	}
	return names
}
