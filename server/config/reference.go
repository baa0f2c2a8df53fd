package config

import (
	"fmt"
	"strings"
)

// ServerExample returns a commented YAML file with every node setting. Settings that a first node needs are
// set; the others are commented out with their defaults.
func ServerExample() string {
	return renderExample(serverSchema(), "# Configuration of a Keyraft node: keyraft server --config THIS_FILE\n", map[string]string{
		"data_dir":      "/var/lib/keyraft",
		"node_id":       "node1",
		"issuer":        "https://login.example.com",
		"bootstrap":     "true",
		"seal.key_file": "/etc/keyraft/seal.key",
	})
}

// GatewayExample returns a commented YAML file with every setting of the reference gateway.
func GatewayExample() string {
	return renderExample(gatewaySchema(), "# Configuration of a gateway: keyraft gateway --config THIS_FILE\n", map[string]string{
		"nodes":           `["https://node1.example.com:9443", "https://node2.example.com:9443"]`,
		"credential_file": "/etc/keyraft/gateway.credential",
		"cache_file":      "/var/lib/keyraft-gateway/revocations",
	})
}

func renderExample(s schema, head string, set map[string]string) string {
	var b strings.Builder
	b.WriteString(head)
	b.WriteString("# Precedence: flag, environment variable, this file, default.\n")
	section := ""
	for _, st := range s.settings {
		if st.Section() != section {
			section = st.Section()
			fmt.Fprintf(&b, "\n# %s\n%s:\n", s.sections[section], section)
		} else if section == "" {
			b.WriteByte('\n')
		}
		indent := ""
		if section != "" {
			indent = "  "
		}
		name := st.Key[strings.LastIndexByte(st.Key, '.')+1:]
		fmt.Fprintf(&b, "%s# %s\n", indent, st.Help+st.describeLimits())
		if value, ok := set[st.Key]; ok {
			fmt.Fprintf(&b, "%s%s: %s\n", indent, name, value)
			continue
		}
		fmt.Fprintf(&b, "%s# %s: %s\n", indent, name, st.yamlDefault())
	}
	return b.String()
}

// yamlDefault returns the field's default as a YAML value.
func (f Field) yamlDefault() string {
	switch {
	case f.Type == "list":
		return "[]"
	case f.Type == "bool" && f.Default == "":
		return "false"
	case f.Default == "":
		return `""`
	}
	return f.Default
}

// describeLimits returns a sentence about the field's allowed values, or "".
func (f Field) describeLimits() string {
	switch {
	case len(f.OneOf) > 0:
		return " The value must be " + orList(f.OneOf) + "."
	case f.Min != "":
		return " The value must be between " + f.Min + " and " + f.Max + "."
	}
	return ""
}

// ReferencePage returns the Markdown text of docs/reference/configuration.md.
func ReferencePage() string {
	var b strings.Builder
	b.WriteString("# Configuration\n\n" +
		"These are all the settings of a node and of the gateway, as `keyraft config reference` prints them.\n\n" +
		"A flag overrides an environment variable, which overrides the YAML file, which overrides the default.\n" +
		"Name the YAML file with `--config` or `KEYRAFT_CONFIG` (for a gateway, `KEYRAFT_GATEWAY_CONFIG`).\n" +
		"`keyraft config example` prints an example configuration file. `keyraft config show --origin` shows where each setting's value comes from.\n" +
		"`keyraft config check` reports every error in the configuration, with its location and a fix.\n\n" +
		"- Write a *duration* as `10m`, `1h30m` or a number of seconds.\n" +
		"- Write a *size* as `64KiB`, `16MiB` or a number of bytes.\n" +
		"- In the YAML file, write a *list* as a sequence. In an environment variable or a flag, separate the items of a list with commas.\n" +
		"- `keyraft config show` never prints the value of a setting of type *secret*.\n" +
		"- An empty environment variable counts as unset. Unknown and repeated keys in the YAML file are errors.\n\n")
	writeTable(&b, "Node (`keyraft server`)", serverSchema())
	writeTable(&b, "Gateway (`keyraft gateway`)", gatewaySchema())
	return b.String()
}

func writeTable(b *strings.Builder, title string, s schema) {
	fmt.Fprintf(b, "## %s\n", title)
	section := "(none yet)"
	for _, st := range s.settings {
		if st.Section() != section {
			section = st.Section()
			if section != "" {
				fmt.Fprintf(b, "\n### `%s`\n\n%s\n", section, s.sections[section])
			}
			b.WriteString("\n| key | flag, variable | type | default | what it is |\n|---|---|---|---|---|\n")
		}
		value := "–"
		if st.Default != "" {
			value = "`" + st.Default + "`"
		}
		fmt.Fprintf(b, "| `%s` | `--%s`<br>`%s` | %s | %s | %s |\n", st.Key, st.Flag, st.Env, st.Type, value,
			strings.ReplaceAll(st.Help+st.describeLimits(), "|", `\|`))
	}
	b.WriteByte('\n')
}
