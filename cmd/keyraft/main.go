// Command keyraft runs a cluster node (server), the reference gateway (gateway) and the command line for
// operators.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/cli"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/earlygc"
	"github.com/keyraft/keyraft/server"
)

// buildVersion is set by the linker (Makefile) and never changed.
var buildVersion string

// fatalGrace is how long a node may take to stop after a fatal error, before the process exits anyway.
const fatalGrace = 5 * time.Second

// startTime is how long a command may run before it collects garbage as usual.
const startTime = 100 * time.Millisecond

func main() { os.Exit(start()) }

// start runs the command line and returns the exit code. The first SIGINT or SIGTERM cancels the context; a
// second one terminates the process, except during a shutdown_delay, which it only cuts short.
func start() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // restore default signal handling
	time.AfterFunc(startTime, earlygc.End)
	return cli.Main(ctx, buildVersion, tuneGC, prepareNode)
}

// prepareNode lets a node take over the process: the global metrics sink, and the exit after a fatal error.
func prepareNode(node *server.Config) (err error) {
	if node.LibraryMetrics, err = collectLibraryMetrics(); err != nil {
		return err
	}
	node.OnFatal = func() { time.AfterFunc(fatalGrace, func() { os.Exit(1) }) }
	return injectFaults(node)
}
