package cli

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// view prints a response. Its error sets the exit code.
type view func(a *api, answer json.RawMessage) error

// run sends a request and prints the response.
func (a *api) run(ctx context.Context, op admin.Operation, show view) error {
	answer, err := a.send(ctx, op)
	if err != nil {
		return err
	}
	return show(a, answer)
}

// run is like api.run, for a command that sends only this request.
func (dial dialer) run(cmd *cobra.Command, op admin.Operation, show view) error {
	api, err := dial(cmd)
	if err != nil {
		return err
	}
	return api.run(cmd.Context(), op, show)
}

func asObject(a *api, answer json.RawMessage) error { return a.out.printObject(answer) }

func asResult(sentence string) view {
	return func(a *api, answer json.RawMessage) error { return a.printResult(answer, sentence) }
}

func asSummary(sentence string) view {
	return func(a *api, answer json.RawMessage) error { return a.printSummary(answer, sentence) }
}

func asReceipt(waited bool, note string) view {
	return func(a *api, answer json.RawMessage) error { return printReceipt(a.out, answer, waited, note) }
}

// printResult prints the JSON response, or the given sentence if the response is empty.
func (a *api) printResult(answer json.RawMessage, sentence string) error {
	switch {
	case len(answer) > 0 && string(answer) != "{}" && string(answer) != "null":
		return a.out.printObject(answer)
	case a.out.json:
		return a.out.value(map[string]bool{"ok": true})
	}
	return a.out.write(oneLine(sentence) + "\n")
}

// printSummary prints the given sentence. With JSON output selected, it prints the response instead.
func (a *api) printSummary(answer json.RawMessage, sentence string) error {
	if a.out.json {
		return a.printResult(answer, sentence)
	}
	return a.out.write(oneLine(sentence) + "\n")
}
