// Package cli implements the commands of keyraft.
//
// Commands that talk to a cluster are ordinary clients of its HTTP API. They print tables, or the server's
// response with --output json. Results go to standard output; progress, prompts and errors go to standard
// error. An error is one line that says what to do next. The exit code is 0 for success, 1 for failure and 2
// for a usage or configuration error.
//
// Each command is built by a function that takes its dependencies and returns a *cobra.Command. There is no
// global state.
//
// # Files
//
//   - The frame: cli, root, help_groups, wire (the real dependencies), version and man_pages.
//   - What all commands share: dial, nodes, client_auth and api_error for calls; grammar, names, lists, pairs,
//     switches and missing for arguments; list, view, output, plain_output and out_file for results;
//     confirmation, preview and dry_run before a change.
//   - Signing in: login*.
//   - Running the program: server, config_cmd and bench*.
//   - Clients and tokens: client*, claims, token*, agent, cross_app_rule and trusted_issuer.
//   - APIs: api*, subscription, application*, key_manager* and gateway.
//   - Users: user*, identity_provider, kerberos_realm, scim_source, signals and mail.
//   - Tenants: tenant, registry (scopes, roles, groups, and the builder of such commands), audit*, refusals and
//     expiring.
//   - The cluster: operator, keys, rotate_all*, log_level, snapshot*, repair, rescue and reset_clock.
//   - Whole configurations: apply, export and import*.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/term"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/progress"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

// Main runs the command in os.Args with the standard streams, and returns the exit code. version may be empty.
// prepareNode adds the process-wide settings to a node before it starts.
// onStart runs in the background of a node or a gateway.
func Main(ctx context.Context, version string, onStart func(context.Context), prepareNode func(*server.Config) error) int {
	c := console{
		In:           os.Stdin,
		Out:          os.Stdout,
		Err:          os.Stderr,
		Env:          os.LookupEnv,
		Environ:      os.Environ(),
		Interactive:  term.IsTerminal(int(os.Stdin.Fd())),
		Terminal:     term.IsTerminal(int(os.Stdout.Fd())),
		Redraw:       term.IsTerminal(int(os.Stderr.Fd())),
		Progress:     progress.DefaultPace(),
		RetryTimeout: 10 * time.Second,
		Version:      version,
	}
	c.OpenBrowser = c.openBrowser
	return run(ctx, os.Args[1:], c, defaultDeps(onStart, prepareNode))
}

// console gives commands access to the standard streams and the environment of the process.
type console struct {
	In           io.Reader
	Out          io.Writer
	Err          io.Writer
	Env          func(name string) (string, bool)
	Environ      []string        // "NAME=value", for config check
	Interactive  bool            // In is a terminal, so commands may prompt
	Terminal     bool            // Out is a terminal, so a server prints lines for people instead of JSON
	Redraw       bool            // Err is a terminal, so the progress line may be redrawn
	Progress     progress.Pace   // when the progress line is printed; the zero value means never
	RetryTimeout time.Duration   // how long to retry while the cluster returns 503
	IdleTimeout  time.Duration   // how long a stream may stall; 0: a minute
	Version      string          // from the linker; if empty, the version of the module applies
	Reload       process.Reload  // set by the commands that run a node or a gateway
	Hurry        <-chan struct{} // set by the commands that run a node or a gateway
	Node         *nodeChoice     // set by newRootCommand

	OpenBrowser func(address string) // nil if there is no browser
}

// getenv returns an environment variable, or "".
func (c console) getenv(name string) string {
	if c.Env == nil {
		return ""
	}
	value, _ := c.Env(name)
	return value
}

func (c console) startProgress(what string, total int64) *progress.Line {
	return progress.Start(c.Err, c.Redraw, c.Progress, what, total)
}

// deps holds the functions that implement the server, gateway and snapshot commands. If a function is nil,
// its command fails with a message that this build does not support it.
type deps struct {
	// RunServer runs a node until ctx is done and returns after the node has stopped. settings records the
	// source of each value, which settings.Locate adds to configuration errors. A *config.Error causes exit
	// code 2.
	RunServer func(ctx context.Context, cfg config.Config, settings config.Settings, io console) error
	// RunGateway is like RunServer for the reference gateway.
	RunGateway func(ctx context.Context, cfg config.Gateway, settings config.Settings, io console) error
	// InspectSnapshot reads a whole snapshot stream, checks it and returns its
	// header, which must encode as a JSON object.
	InspectSnapshot func(r io.Reader) (any, error)
	// RescueSnapshot writes a snapshot of a stopped node's data folder and returns a summary, which must
	// encode as a JSON object. scratch is an empty folder for a working copy.
	RescueSnapshot func(dir, scratch string, before uint64, to io.Writer) (any, error)
	// RepairFolder sets the damaged files of a stopped node aside and returns a summary, which must encode as
	// a JSON object.
	RepairFolder func(dir string) (any, error)
}

// run executes the command given by args, prints any error and returns the exit code.
func run(ctx context.Context, args []string, io console, d deps) int {
	root := newRootCommand(io, d, args...)
	root.SetArgs(protectDashedIDs(root, args))
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}

	var quiet silentError
	switch {
	case errors.As(err, &quiet):
		return int(quiet)
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		_, _ = fmt.Fprintln(io.Err, "keyraft: interrupted") // nowhere left to report a failing standard error
		return 1
	}

	code := exitCode(err)
	line := wordError(cmd, err)
	if code == 2 && !isConfigError(err) {
		line += " (see '" + cmd.CommandPath() + " --help')"
	}
	_, _ = fmt.Fprintln(io.Err, "keyraft: "+oneLine(line))
	return code
}

// silentError sets the exit code for a failure that has already been printed.
type silentError int

func (e silentError) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// exitCode returns 2 for usage and configuration errors, and 1 for all other errors.
func exitCode(err error) int {
	if _, ok := errors.AsType[*usage.Error](err); ok || isConfigError(err) {
		return 2
	}
	return 1
}

func isConfigError(err error) bool {
	var one *config.Error
	var many config.Errors
	return errors.As(err, &one) || errors.As(err, &many)
}
