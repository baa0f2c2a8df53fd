package integrations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// terminal is a running program of a page that reads and prints lines.
type terminal struct {
	g       *guide
	process *proc.Process
	input   *os.File
	output  string // the path of a file
	offset  int    // how much of it has been read
}

func (g *guide) startTerminal(script string) *terminal {
	pipe := filepath.Join(g.t.TempDir(), "input")
	c := &terminal{g: g, output: pipe + ".out"}
	g.runScript(fmt.Sprintf("mkfifo %q; touch %q", pipe, c.output))
	var err error
	c.input, err = os.OpenFile(pipe, os.O_RDWR, 0)
	require.NoError(g.t, err)
	g.t.Cleanup(func() { c.input.Close() })
	c.process = g.startScript(fmt.Sprintf("exec <%q >>%q\n%s", pipe, c.output, script))
	return c
}

func (c *terminal) enter(line string) {
	_, err := fmt.Fprintln(c.input, line)
	require.NoError(c.g.t, err)
}

func (c *terminal) readLine() (line string) {
	testwait.Within(c.g.t, patience, "the client prints a line", func() (complete bool) {
		select {
		case <-c.process.Done():
			c.g.t.Fatal("the client has ended")
		default:
		}
		output, err := os.ReadFile(c.output)
		require.NoError(c.g.t, err)
		line, _, complete = strings.Cut(string(output[c.offset:]), "\n")
		return complete
	})
	c.offset += len(line) + 1
	return line
}
