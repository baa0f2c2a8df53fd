package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

// settingFlags holds the flags generated from a configuration struct. It stores their raw text for
// server/config to parse, so flags, environment variables and the file follow the same rules.
type settingFlags struct {
	given map[string]string // by Field.Flag
	file  string            // --config
	env   string            // environment variable used if --config is not given
}

// addSettings adds --config and one flag per field to cmd. Flags of rarely used sections are hidden from the
// help.
func addSettings(cmd *cobra.Command, fields []config.Field, configEnv string) *settingFlags {
	s := &settingFlags{given: map[string]string{}, env: configEnv}
	cmd.Flags().StringVar(&s.file, "config", "", "YAML file with settings ("+configEnv+"); see 'keyraft config example'")
	for _, f := range fields {
		help := strings.TrimSuffix(f.Help, ".")
		if f.Default != "" {
			help += " (default " + f.Default + ")"
		}
		cmd.Flags().Var(&settingFlag{field: f, given: s.given}, f.Flag, help)
		flag := cmd.Flags().Lookup(f.Flag)
		if f.Type == "bool" {
			flag.NoOptDefVal = "true"
		}
		switch f.Section() {
		case "", "tls", "seal", "backup":
		default:
			flag.Hidden = true
		}
	}
	return s
}

// configSources returns the file, environment and flags from which settings are loaded.
func (s *settingFlags) configSources(io console) config.Sources {
	file := s.file
	if file == "" && io.Env != nil {
		file, _ = io.Env(s.env)
	}
	return config.Sources{File: file, Env: io.Env, Flags: s.given}
}

// reloadOnHangup makes SIGHUP reload the settings. From now on, that signal no longer ends the process.
func reloadOnHangup[C any](
	from config.Sources, started config.Settings, load func(config.Sources) (C, config.Settings, error),
) process.Reload {
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	return process.Reload{Signal: hangup, File: from.File, Started: started, Load: func() (config.Settings, error) {
		_, settings, err := load(from)
		return settings, err
	}}
}

// settingFlag is the command-line flag (a pflag.Value) for one configuration setting.
type settingFlag struct {
	field config.Field
	given map[string]string
}

func (f *settingFlag) String() string {
	if f.field.Type == "secret" {
		return ""
	}
	return f.given[f.field.Flag]
}

// Set stores the flag's text. Repeating a list flag appends to the list.
func (f *settingFlag) Set(text string) error {
	if before, ok := f.given[f.field.Flag]; ok && f.field.Type == "list" {
		text = before + "," + text
	}
	f.given[f.field.Flag] = text
	return nil
}

// Type returns the type name shown in the help.
func (f *settingFlag) Type() string {
	if f.field.Type == "secret" {
		return "string"
	}
	return f.field.Type
}

// newServerCommand builds "keyraft server", which runs a cluster node.
func newServerCommand(io console, runServer func(context.Context, config.Config, config.Settings, console) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run a node",
		Long: `Run a cluster node. After SIGTERM, it serves for shutdown_delay more; Ctrl-C or a second
signal skips that. It then finishes its requests, transfers leadership and exits with code 0,
unless a further signal stops it immediately. SIGHUP reloads log_level.

Every setting is available as a flag, a KEYRAFT_... variable and a key in the YAML file, in
this order of precedence. Rarely used flags (tokens, keys, limits, storage, raft) are not
listed here: see 'keyraft config example' or docs/reference/configuration.md.`,
		Example: `  keyraft server --dev
  keyraft server --dev --apply config/
  keyraft server --bootstrap --config /etc/keyraft/keyraft.yaml
  keyraft server --join https://node1.example.com:9443 --join-token "$TOKEN" --config /etc/keyraft/keyraft.yaml`,
		Args: requireArgs(),
	}
	settings := addSettings(cmd, config.ServerFields(), "KEYRAFT_CONFIG")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, origins, err := config.Load(settings.configSources(io))
		if err != nil {
			return err
		}
		if runServer == nil {
			return errors.New("this build has no server; use a released binary")
		}
		io.Terminal = io.Terminal && cmd.Flag("output").Value.String() != "json"
		io.Reload = reloadOnHangup(settings.configSources(io), origins, config.Load)
		io.Hurry = watchForHurry(cfg.ShutdownDelay)
		return origins.Locate(runServer(cmd.Context(), cfg, origins, io))
	}
	return cmd
}
