// Command demo demonstrates Keyraft on one machine. It starts three nodes and the reference gateway, and
// times a token's life cycle: issued, accepted, revoked, rejected. It then kills the leader and shows that
// the service continues. The cluster keeps running until Ctrl-C. `make cluster` runs it.
//
// Every step is verified. Exit codes: 0 if all steps passed and everything was stopped, 1 if a step failed, 2
// for a usage error.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/term"
)

func main() { os.Exit(run()) }

// options holds the command-line flags.
type options struct {
	bin, data  string
	once, keep bool
}

func run() int {
	var o options
	flag.StringVar(&o.bin, "bin", "bin/keyraft", "the keyraft program")
	flag.StringVar(&o.data, "data", filepath.Join("build", "cluster"), "folder for data and logs of the cluster")
	flag.BoolVar(&o.once, "once", false, "exit after the demo, for CI")
	flag.BoolVar(&o.keep, "keep", false, "keep the data folder for the next run")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "demo: it takes no argument, but got %q; see -help\n", flag.Arg(0))
		return 2
	}
	if _, err := os.Stat(o.bin); err != nil {
		fmt.Fprintf(os.Stderr, "demo: %v; build it with 'make build', or name it with -bin\n", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	colour := term.IsTerminal(int(os.Stdout.Fd())) && os.Getenv("NO_COLOR") == ""
	if err := runDemo(ctx, o, newScreen(os.Stdout, colour)); err != nil {
		fmt.Fprintf(os.Stderr, "demo: %v\n", err)
		return 1
	}
	return 0
}

// runDemo starts the cluster, runs the demo steps, waits for Ctrl-C unless -once is set, and cleans up.
func runDemo(ctx context.Context, o options, s *screen) (err error) {
	c, err := newCluster(o, s)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			c.printLogs()
		}
		err = errors.Join(err, c.stop(), c.removeData(o.keep))
	}()

	story, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := c.runScenario(story); err != nil {
		if ctx.Err() != nil {
			s.printLine("")
			if o.once {
				return errors.New("interrupted before the demo finished")
			}
			s.printNote("interrupted")
			return nil
		}
		return err
	}

	if o.once {
		s.printNote("all steps passed")
		return nil
	}
	c.printNextSteps(s)
	for {
		select {
		case <-ctx.Done():
			s.printLine("")
			return nil
		case name := <-c.Died: // probably killed by the user
			s.printNote(name + " has ended; its log is " + c.LogPath(name))
		}
	}
}
