package apply

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Variables holds the values for ${NAME} in files. They never come from the environment by themselves, because a plan shows
// them, and the author of a file could print the pipeline's secrets.
type Variables map[string]string

var (
	variableName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)
	wholeNumber  = lazyregexp.New(`^(0|-?[1-9][0-9]{0,17})$`)
	// placeholder matches the escape $${, a variable, and any other ${.
	placeholder = lazyregexp.New(`\$\$\{|\$\{([A-Za-z_][A-Za-z0-9_]*\})?`)
)

// Set reads NAME=VALUE. The error does not repeat the text.
func (v Variables) Set(assignment string) error {
	name, value, hasValue := strings.Cut(assignment, "=")
	if !hasValue || !variableName.MatchString(name) {
		return errors.New("write NAME=VALUE, with a name of letters, digits and _")
	}
	v[name] = value
	return nil
}

// quotedValue matches a value in quotes, and a comment after it.
var quotedValue = lazyregexp.New(`^(?:"(.*?)"|'(.*?)')(?:\s+#.*)?$`)

// SetAll reads one NAME=VALUE from each line that is neither empty nor a comment. A line may begin with export. A value loses the
// quotes around it, and only a quoted one may be followed by a comment.
func (v Variables) SetAll(text string) error {
	for i, line := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}

		name, value, hasValue := strings.Cut(line, "=")
		if words := strings.Fields(name); len(words) == 2 && strings.EqualFold(words[0], "export") {
			name = words[1]
		}
		if quoted := quotedValue.FindStringSubmatch(value); quoted != nil {
			value = quoted[1] + quoted[2]
		} else if strings.Contains(value, " #") || strings.Contains(value, "\t#") {
			return fmt.Errorf("line %d: the # could begin a comment or belong to the value; put the value in quotes", i+1)
		}

		if hasValue {
			line = name + "=" + value
		}
		if err := v.Set(line); err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

// expand returns a scalar with its variables replaced. A value is never parsed as YAML, so it cannot add members. If it stands
// alone and without quotes, it may be a whole number or a boolean.
func (v Variables) expand(n *yaml.Node) (_ *yaml.Node, err error) {
	if !strings.Contains(n.Value, "${") {
		return n, nil
	}
	expanded := *n
	expanded.Value = placeholder.ReplaceAllStringFunc(n.Value, func(match string) string {
		name := strings.Trim(match, "${}")
		value, isSet := v[name]
		switch {
		case match == "$${":
			return "${"
		case name == "":
			err = errors.New("write a variable as ${NAME}, or $${ for the characters ${")
		case !isSet:
			err = fmt.Errorf("the variable %s has no value; pass --var %[1]s=VALUE or --var-file, or write $${ for the characters ${", name)
		}
		return value
	})
	standsAlone := n.Style == 0 && placeholder.FindString(n.Value) == n.Value
	switch {
	case standsAlone && wholeNumber.MatchString(expanded.Value):
		expanded.Tag = "!!int"
	case standsAlone && (expanded.Value == "true" || expanded.Value == "false"):
		expanded.Tag = "!!bool"
	}
	return &expanded, err
}

// escapeVariables returns the text that a file needs in order to mean text.
func escapeVariables(text string) string { return strings.ReplaceAll(text, "${", "$${") }
