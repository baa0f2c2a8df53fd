// Command scale takes a cluster with many signed-in users through all that works on its whole state, under steady logins and
// refreshes. It does so at a tenth of the size first, and prints the costs of both runs and their ratio. See docs/operate/size.md.
//
// It fails if an acknowledged write is lost, if somebody is signed out but by the restore, or if a data folder outgrows the manual's
// rule. It never fails because of a time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/keyraft/keyraft/internal/loadgen"
)

type options struct {
	bin, dir string
	users    int
	flags    string
}

// figure is one result of a run.
type figure struct {
	name, unit string
	value      float64
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", filepath.Join("bin", "keyraft"), "the keyraft program")
	flag.StringVar(&o.dir, "dir", "build", "parent folder for the nodes' data; it needs 10 GB for each million users")
	flag.IntVar(&o.users, "users", 2_000_000, "users of the larger run, at least 10,000")
	flag.StringVar(&o.flags, "flags", "", `further flags of every node, such as "--storage-cache 1GiB"`)
	flag.Parse()
	if flag.NArg() > 0 || o.users < 10_000 {
		flag.Usage()
		os.Exit(2)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := compareSizes(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func compareSizes(ctx context.Context, o options) error {
	small, err := runAt(ctx, o, o.users/10)
	if err != nil {
		return err
	}
	large, err := runAt(ctx, o, o.users)

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	lines := []string{loadgen.Machine(), fmt.Sprintf("FIGURE\tUNIT\t%d USERS\t%d USERS\tGROWTH", o.users/10, o.users)}
	for i, f := range large {
		lines = append(lines, fmt.Sprintf("%s\t%s\t%.1f\t%.1f\t%.1f", f.name, f.unit, small[i].value, f.value, f.value/small[i].value))
	}
	_, printErr := fmt.Fprintln(table, strings.Join(lines, "\n"))
	return errors.Join(err, printErr, table.Flush())
}
