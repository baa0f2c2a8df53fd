package apply

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

func TestAVariableBelongsToOneObject(t *testing.T) {
	owners := map[string][2]string{}
	for _, owner := range [][2]string{
		{"shop", "corp_sso"}, {"shop", "corp-sso"}, {"shop", "corp"}, {"shop", "Corp"}, {"a-b", "corp"}, {"a.b", "corp"},
		{"shop-identity-provider-x", "y"}, {"shop", "x-identity-provider-y"},
	} {
		name := new(Export).addVariable([]string{"secret", owner[0], "identity provider", owner[1], "client_secret"})
		other, isTaken := owners[name]
		assert.False(t, isTaken, "%v and %v both get %s, want a variable for each", other, owner, name)
		owners[name] = owner
	}
}

func TestAVariableCannotAddMembers(t *testing.T) {
	t.Parallel()
	const file = "kind: Role\nname: a\nspec:\n  alone: ${V}\n  quoted: '${V}'\n  within: a${V}\n"
	for value, alone := range map[string]any{
		"true": true, "600": json.Number("600"), "null": "null", "": "", "{a: b}": "{a: b}", "x\nother: y": "x\nother: y", "${V}": "${V}",
	} {
		f, err := Load([]string{"-"}, strings.NewReader(file), "", Variables{"V": value})
		require.NoError(t, err)
		assert.Equal(t, object{"alone": alone, "quoted": value, "within": "a" + value}, f.documents[0].spec)
	}
}

func TestMistakesInVariablesAreReported(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{"${V}": "V has no value", "${V:-a}": "write a variable as", "a${": "write a variable as"} {
		_, err := loadText("{kind: Role, name: a, spec: {description: '" + text + "'}}")
		assert.ErrorContains(t, err, want, text)
	}
	assert.EqualError(t, Variables{}.SetAll("A=1\nhunter2"), "line 2: write NAME=VALUE, with a name of letters, digits and _")
}

// FuzzVariables checks that no file of variables causes a panic, and that an exported text is read as it was.
func FuzzVariables(f *testing.F) {
	for _, seed := range []string{"A=1\n# b\nC='d'\r\n", `A="`, "${A}", "$${A}", "$$${", "${"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		variables := Variables{}
		_ = variables.SetAll(text) // most texts are no such file
		got, err := variables.expand(&yaml.Node{Kind: yaml.ScalarNode, Value: escapeVariables(text)})
		require.NoError(t, err)
		assert.Equal(t, text, got.Value)
	})
}

func TestAFileOfVariablesIsReadAsAShellWould(t *testing.T) {
	t.Parallel()
	got := Variables{}
	require.NoError(t, got.SetAll("export A=\"a b\" # it's \"the\" name\r\nB='x # y'\rC=#fff\nD=a#b\nE=\"a\"b\"\nexport=1\n"))
	assert.Equal(t, Variables{"A": "a b", "B": "x # y", "C": "#fff", "D": "a#b", "E": `a"b`, "export": "1"}, got)
	assert.ErrorContains(t, got.SetAll("\nA=5m # short"), "line 2: the # could begin a comment")
}
