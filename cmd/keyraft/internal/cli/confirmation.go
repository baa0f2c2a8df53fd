package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

const yesHelp = "ask no questions; a script needs this only if callers lose something, if something closed opens, or if data is destroyed"

var errAlwaysNeedsYes = errors.New("this cannot be undone, so nothing was changed; to do it anyway, add --yes")

// confirmation prompts before an irreversible command, unless --yes is given or there is no terminal. It is
// only a convenience: the server itself rejects requests that would break the cluster.
type confirmation struct{ yes bool }

func (prompt *confirmation) add(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&prompt.yes, "yes", "y", false, yesHelp)
}

// isNeeded is false with --yes or without a terminal.
func (prompt *confirmation) isNeeded(c console) bool { return !prompt.yes && c.Interactive }

// confirm prints the consequence of a command, and fails unless the user agrees.
func (prompt *confirmation) confirm(c console, consequence string) error {
	if !prompt.isNeeded(c) {
		return nil
	}
	c.warn(consequence)
	if agrees, err := c.askYesNo("Go on?"); agrees || err != nil {
		return err
	}
	return errors.New("not confirmed; nothing was changed")
}

func (c console) askYesNo(question string) (bool, error) {
	if _, err := fmt.Fprintf(c.Err, "%s [y/N] ", question); err != nil {
		return false, fmt.Errorf("ask for confirmation: %w", err)
	}
	line, err := bufio.NewReader(io.LimitReader(c.In, 100)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return false, fmt.Errorf("read the confirmation: %w", err)
	}
	answer := strings.ToLower(strings.TrimSpace(line))
	return answer == "y" || answer == "yes", nil
}

// insist is confirm for a command that a script may run only with --yes.
func (prompt *confirmation) insist(c console, consequence string) error {
	if !prompt.yes && !c.Interactive {
		c.warn(consequence)
		return errAlwaysNeedsYes
	}
	return prompt.confirm(c, consequence)
}

// warn prints a consequence on standard error, unless it is "".
func (c console) warn(consequence string) {
	if consequence != "" {
		_, _ = fmt.Fprintln(c.Err, consequence) // nowhere left to report a failing standard error
	}
}
