package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

func addMCPFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArray("tool", nil, `"NAME=SCOPE,SCOPE": a tool of an MCP server that requires all of the scopes; NAME may end in *; may be repeated (operations)`)
	f.StringArray("mcp-rule", nil, `"METHOD=SCOPE,SCOPE" or "METHOD NAME=SCOPE,SCOPE": like --tool, for any MCP method, such as resources/read (operations)`)
}

// appendMCPRules appends the operations that --tool and --mcp-rule describe.
func appendMCPRules(cmd *cobra.Command, operations []map[string]any) ([]map[string]any, error) {
	for _, flag := range []string{"tool", "mcp-rule"} {
		values, err := cmd.Flags().GetStringArray(flag)
		if err != nil {
			return nil, err
		}
		for _, text := range values {
			i := strings.LastIndexByte(text, '=') // the URI of a resource may contain one too
			if i < 1 {
				return nil, usage.Errorf("--%s %q has no name or no scopes; write it like --tool delete_order=orders:admin or --mcp-rule resources/read=orders:read", flag, text)
			}
			rule := map[string]any{"scopes": strings.FieldsFunc(text[i+1:], func(c rune) bool { return c == ',' })}
			method, name, named := strings.Cut(text[:i], " ")
			switch {
			case flag == "tool":
				rule["tool"] = text[:i]
			case named:
				rule["mcp_method"] = method
				rule["mcp_name"] = name
			default:
				rule["mcp_method"] = method
			}
			operations = append(operations, rule)
		}
	}
	return operations, nil
}
