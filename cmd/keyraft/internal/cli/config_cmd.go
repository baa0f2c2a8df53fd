package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/server/config"
)

// newConfigCommand builds "keyraft config", which checks and shows settings without starting a server.
func newConfigCommand(io console) *cobra.Command {
	cmd := newParentCommand("config", "Check, show and explain settings", "  keyraft config check keyraft.yaml",
		newConfigCheckCommand(io), newConfigExampleCommand(io), newConfigShowCommand(io), newConfigReferenceCommand(io))
	return cmd
}

// loadSettings reads the settings of a node or of a gateway.
func loadSettings(gateway bool, s config.Sources) (config.Settings, error) {
	if gateway {
		_, settings, err := config.LoadGateway(s)
		return settings, err
	}
	_, settings, err := config.Load(s)
	return settings, err
}

// checkSettings returns the warnings about the settings of a node or of a gateway, and the errors that would end its start.
func checkSettings(gateway bool, s config.Sources) ([]string, error) {
	if gateway {
		_, _, err := config.LoadGateway(s)
		return nil, err
	}

	cfg, settings, err := config.Load(s)
	if err == nil {
		err = settings.Check(func() error { return server.CheckFirstStart(cfg) })
	}
	return cfg.Warnings(), err
}

// selectSources returns where to read the settings of a node or a gateway. Gateway settings come only from
// the file and the environment, because their flag names would clash with the node's flags.
func selectSources(settings *settingFlags, gateway bool, io console) (config.Sources, error) {
	s := settings.configSources(io)
	if !gateway {
		return s, nil
	}
	for flag := range settings.given {
		return s, usage.Errorf("--%s is a flag of the node; with --gateway give a file or KEYRAFT_GATEWAY_... variables", flag)
	}
	s.Flags = nil
	if settings.file == "" && io.Env != nil {
		s.File, _ = io.Env("KEYRAFT_GATEWAY_CONFIG")
	}
	return s, nil
}

func newConfigCheckCommand(io console) *cobra.Command {
	var gateway bool
	cmd := &cobra.Command{
		Use:     "check [FILE]",
		Short:   "Report all errors in the file, environment and flags; exit code 2 if there are any",
		Example: "  keyraft config check keyraft.yaml\n  keyraft config check --gateway gateway.yaml",
		Args:    requireArgs("[FILE]"),
	}
	settings := addSettings(cmd, config.ServerFields(), "KEYRAFT_CONFIG")
	cmd.Flags().BoolVar(&gateway, "gateway", false, "check a gateway configuration")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			settings.file = args[0]
		}
		sources, err := selectSources(settings, gateway, io)
		if err != nil {
			return err
		}
		out, err := newPrinter(cmd, io.Out)
		if err != nil {
			return err
		}
		warnings, err := checkSettings(gateway, sources)
		return reportCheck(io, out, sources.File, append(warnings, config.UnknownEnv(io.Environ)...), err)
	}
	return cmd
}

// reportCheck prints the configuration errors and then the warnings, one per line.
func reportCheck(io console, out printer, file string, warnings []string, err error) error {
	var mistakes config.Errors
	if err != nil && !errors.As(err, &mistakes) {
		return err
	}

	if out.json {
		type mistake struct {
			Where   string `json:"where,omitempty"`
			Key     string `json:"key,omitempty"`
			Problem string `json:"problem"`
			Fix     string `json:"fix,omitempty"`
		}
		list := make([]mistake, len(mistakes))
		for i, m := range mistakes {
			list[i] = mistake{m.Where, m.Key, m.Problem, m.Fix}
		}
		if warnings == nil {
			warnings = []string{}
		}
		if err := out.value(map[string]any{"ok": len(list) == 0, "errors": list, "warnings": warnings}); err != nil {
			return err
		}
	} else {
		for _, m := range mistakes {
			_, _ = fmt.Fprintln(io.Err, "keyraft: "+oneLine(m.Error())) // the exit code also reports the failure
		}
		for _, w := range warnings {
			_, _ = fmt.Fprintln(io.Err, "keyraft: warning: "+oneLine(w))
		}
	}

	switch {
	case len(mistakes) > 0:
		return silentError(2)
	case out.json:
		return nil
	case file == "":
		return out.write("ok: environment and flags (no file was named)\n")
	}
	return out.write("ok: " + oneLine(file) + "\n")
}

func newConfigExampleCommand(io console) *cobra.Command {
	var gateway bool
	cmd := &cobra.Command{
		Use:     "example",
		Short:   "Print a commented configuration file with every setting",
		Example: "  keyraft config example > keyraft.yaml\n  keyraft config example --gateway > gateway.yaml",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := newPrinter(cmd, io.Out)
			if err != nil {
				return err
			}
			text, fields := config.ServerExample(), config.ServerFields()
			if gateway {
				text, fields = config.GatewayExample(), config.GatewayFields()
			}
			if out.json {
				return out.value(map[string]any{"settings": describeSettings(fields)})
			}
			return out.write(text)
		},
	}
	cmd.Flags().BoolVar(&gateway, "gateway", false, "print a gateway configuration")
	return cmd
}

// settingDescription is the JSON description of a setting.
type settingDescription struct {
	Key     string   `json:"key"`
	Flag    string   `json:"flag"`
	Env     string   `json:"env"`
	Type    string   `json:"type"`
	Default string   `json:"default"`
	OneOf   []string `json:"one_of,omitempty"`
	Min     string   `json:"min,omitempty"`
	Max     string   `json:"max,omitempty"`
	Help    string   `json:"help"`
}

func describeSettings(fields []config.Field) []settingDescription {
	out := make([]settingDescription, len(fields))
	for i, f := range fields {
		out[i] = settingDescription{f.Key, "--" + f.Flag, f.Env, f.Type, f.Default, f.OneOf, f.Min, f.Max, f.Help}
	}
	return out
}

func newConfigShowCommand(io console) *cobra.Command {
	var gateway, origin bool
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Show the effective settings for the given flags; secrets are hidden",
		Example: "  keyraft config show --origin --config keyraft.yaml\n  KEYRAFT_LOG_LEVEL=debug keyraft config show --origin",
		Args:    requireArgs(),
	}

	settings := addSettings(cmd, config.ServerFields(), "KEYRAFT_CONFIG")
	cmd.Flags().BoolVar(&gateway, "gateway", false, "show the settings of a gateway")
	cmd.Flags().BoolVar(&origin, "origin", false, "show the source of each value")

	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		sources, err := selectSources(settings, gateway, io)
		if err != nil {
			return err
		}
		out, err := newPrinter(cmd, io.Out)
		if err != nil {
			return err
		}

		origins, err := loadSettings(gateway, sources)
		if err != nil {
			return err
		}
		return showSettings(out, origins, origin)
	}
	return cmd
}

func showSettings(out printer, settings config.Settings, origin bool) error {
	if out.json {
		type shown struct {
			Key    string        `json:"key"`
			Value  string        `json:"value"`
			Origin config.Origin `json:"origin,omitempty"`
			Where  string        `json:"where,omitempty"`
		}
		list := make([]shown, len(settings))
		for i, s := range settings {
			list[i] = shown{Key: s.Key, Value: s.Value}
			if origin {
				list[i].Origin = s.Origin
				list[i].Where = s.Where
			}
		}
		return out.value(map[string]any{"items": list})
	}

	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, s := range settings {
		value := cmp.Or(oneLine(s.Value), "-")
		if origin {
			_, _ = fmt.Fprintf(t, "%s\t%s\t%s\n", s.Key, value, oneLine(s.Where)) // writes to memory cannot fail
		} else {
			_, _ = fmt.Fprintf(t, "%s\t%s\n", s.Key, value)
		}
	}
	_ = t.Flush()
	return out.write(b.String())
}

func newConfigReferenceCommand(io console) *cobra.Command {
	return &cobra.Command{
		Use:     "reference",
		Short:   "Print the reference page of all settings (Markdown)",
		Example: "  keyraft config reference > docs/reference/configuration.md",
		Args:    requireArgs(),
		Hidden:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := newPrinter(cmd, io.Out)
			if err != nil {
				return err
			}
			if out.json {
				return out.value(map[string]any{"server": describeSettings(config.ServerFields()), "gateway": describeSettings(config.GatewayFields())})
			}
			return out.write(config.ReferencePage())
		},
	}
}
