package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/sdk/admin"
)

// addOutput adds the --output flag to a command and its subcommands.
func addOutput(cmd *cobra.Command) {
	cmd.PersistentFlags().StringP("output", "o", "table", "output format: table or json")
	formats := cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)
	_ = cmd.RegisterFlagCompletionFunc("output", formats) // fails only for a flag that is not there
}

// printer writes results in the format selected by --output.
type printer struct {
	w    io.Writer
	json bool
}

func newPrinter(cmd *cobra.Command, w io.Writer) (printer, error) {
	form, err := cmd.Flags().GetString("output")
	if err != nil {
		return printer{}, fmt.Errorf("read --output: %w", err)
	}
	if form != "table" && form != "json" {
		return printer{}, usage.Errorf("--output %q is not known; use table or json", form)
	}
	return printer{w: w, json: form == "json"}, nil
}

// printJSON prints already encoded JSON with indentation.
func (p printer) printJSON(answer json.RawMessage) error {
	var b bytes.Buffer
	if err := json.Indent(&b, answer, "", "  "); err != nil {
		return fmt.Errorf("the response is not JSON: %w", err)
	}
	var text strings.Builder
	for _, r := range b.String() {
		if r > '~' && steersTerminal(r) { // JSON allows these in a string
			_, _ = fmt.Fprintf(&text, `\u%04x`, r)
		} else {
			text.WriteRune(r)
		}
	}
	return p.write(text.String() + "\n")
}

// value prints v as indented JSON.
func (p printer) value(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	return p.printJSON(text)
}

func (p printer) write(text string) error {
	if _, err := io.WriteString(p.w, text); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}

// printObject prints a JSON object, either as JSON or with one field per line in the server's order.
func (p printer) printObject(answer json.RawMessage) error {
	if p.json {
		return p.printJSON(answer)
	}
	members, err := parseFields(answer)
	if err != nil {
		return err
	}
	var record map[string]json.RawMessage
	_ = json.Unmarshal(answer, &record) // it has just been parsed

	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, m := range members {
		if isInternal(record, m.name) {
			continue
		}
		m.value = valueForPeople(record, m.name)

		var last admin.StoredBackup
		if m.name == "last_backup" && json.Unmarshal(m.value, &last) == nil {
			_, _ = fmt.Fprintf(t, "last_backup\t%s  %s\n", formatUnixTime(fmt.Append(nil, last.TakenAt)), oneLine(last.Location+" "+last.NodeID))
			continue
		}
		var job member.RestoreJob
		if m.name == "last_restore" && json.Unmarshal(m.value, &job) == nil {
			_, _ = fmt.Fprintf(t, "last_restore\t%s\n", oneLine(formatRestoreJob(job)))
			continue
		}
		var entries []json.RawMessage
		_ = json.Unmarshal(m.value, &entries) // it stays empty unless this is a list
		if len(entries) > 0 && (m.name == "warnings" || entries[0][0] == '{') {
			for _, entry := range entries { // sentences and objects need a line each
				_, _ = fmt.Fprintf(t, "%s\t%s\n", oneLine(m.name), formatCell(entry))
			}
			continue
		}
		if inner := flatten(m.name+".", m.value); inner != nil {
			for _, field := range inner {
				_, _ = fmt.Fprintf(t, "%s\t%s\n", oneLine(field.name), formatCell(field.value))
			}
			continue
		}
		show := formatCell
		if (strings.HasSuffix(m.name, "_at") || m.name == "signs_from") && !strings.HasPrefix(string(m.value), `"`) {
			show = formatUnixTime // show timestamps in readable form
		}
		_, _ = fmt.Fprintf(t, "%s\t%s\n", oneLine(m.name), show(m.value)) // writes to memory cannot fail
	}
	_ = t.Flush()
	return p.write(b.String())
}

// column is one column of a table.
type column struct {
	title string
	field string                       // name of the JSON field
	show  func(json.RawMessage) string // defaults to formatCell
}

// printTable prints items as JSON or as a table with one row per item. Instead of an empty table, it prints
// emptyText.
func (p printer) printTable(items []json.RawMessage, columns []column, emptyText string) error {
	if p.json {
		if items == nil {
			items = []json.RawMessage{}
		}
		return p.value(map[string]any{"items": items})
	}
	if len(items) == 0 {
		return p.write(emptyText + "\n")
	}

	rows := make([]map[string]json.RawMessage, len(items))
	for i, item := range items {
		if err := json.Unmarshal(item, &rows[i]); err != nil {
			return fmt.Errorf("the response contains an item that is not an object: %w", err)
		}
	}
	columns = withoutUnusedColumns(columns, rows)

	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for i, c := range columns {
		writeCell(t, c.title, i == len(columns)-1)
	}
	for _, row := range rows {
		for i, c := range columns {
			show := c.show
			if show == nil {
				show = formatCell
			}
			writeCell(t, show(valueForPeople(row, c.field)), i == len(columns)-1)
		}
	}
	_ = t.Flush()
	return p.write(b.String())
}

func writeCell(t *tabwriter.Writer, text string, last bool) {
	end := "\t"
	if last {
		end = "\n"
	}
	_, _ = io.WriteString(t, text+end) // writes to memory cannot fail
}

type jsonField struct {
	name  string
	value json.RawMessage
}

// parseFields returns the fields of a JSON object in their original order.
func parseFields(object json.RawMessage) ([]jsonField, error) {
	d := json.NewDecoder(bytes.NewReader(object))
	if t, err := d.Token(); err != nil || t != json.Delim('{') {
		return nil, fmt.Errorf("the response is not a JSON object; see it with --output json")
	}
	var out []jsonField
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, fmt.Errorf("the response is not JSON: %w", err)
		}
		var m jsonField
		m.name, _ = name.(string) // object keys are always strings
		if err := d.Decode(&m.value); err != nil {
			return nil, fmt.Errorf("the response is not JSON: %w", err)
		}
		out = append(out, m)
	}
	return out, nil
}

// formatCell formats a JSON value for a table. It replaces control characters, because values are untrusted
// and go to a terminal.
func formatCell(value json.RawMessage) string {
	var v any
	d := json.NewDecoder(bytes.NewReader(value))
	d.UseNumber()
	if err := d.Decode(&v); err != nil || v == nil {
		return "-"
	}

	switch x := v.(type) {
	case string:
		if x == "" {
			return "-"
		}
		return oneLine(x)
	case []any:
		if len(x) == 0 {
			return "-"
		}
		var items []json.RawMessage
		_ = json.Unmarshal(value, &items) // it has just been decoded
		words := make([]string, len(items))
		for i, item := range items {
			words[i] = formatCell(item)
		}
		if items[0][0] == '{' || items[0][0] == '[' {
			return strings.Join(words, "; ")
		}
		return strings.Join(words, " ")
	case map[string]any:
		return formatObject(value)
	default:
		return fmt.Sprint(x)
	}
}

// flatten returns the members of an object that are set, and those of the objects in it, with names such as "endpoints.token".
// It returns nothing for any other value, and for a limit, which reads better in one piece.
func flatten(prefix string, value json.RawMessage) (flat []jsonField) {
	members, err := parseFields(value)
	if err != nil || isLimit(members) {
		return nil
	}

	for _, m := range members {
		if inner := flatten(prefix+m.name+".", m.value); inner != nil {
			flat = append(flat, inner...)
		} else if !slices.Contains([]string{"null", `""`, "[]", "{}"}, string(m.value)) {
			flat = append(flat, jsonField{prefix + m.name, m.value})
		}
	}
	return flat
}

func isLimit(members []jsonField) bool {
	return len(members) == 2 && members[0].name == "limit" && members[1].name == "per"
}

// formatObject formats a JSON object as "NAME=VALUE, NAME=VALUE".
func formatObject(value json.RawMessage) string {
	if members, _ := parseFields(value); isLimit(members) {
		return oneLine(formatLimit(value))
	}

	var pairs []string
	for _, m := range flatten("", value) {
		pairs = append(pairs, oneLine(m.name)+"="+formatCell(m.value))
	}
	return cmp.Or(strings.Join(pairs, ", "), "-")
}

// formatMillis formats a number of milliseconds as a duration.
func formatMillis(value json.RawMessage) string {
	ms := -1.0 // null leaves it unchanged
	if err := json.Unmarshal(value, &ms); err != nil || ms < 0 || ms > 1e14 {
		return "-"
	}
	d := time.Duration(ms * float64(time.Millisecond))
	if d >= time.Second {
		d = d.Round(100 * time.Millisecond)
	}
	return d.String()
}

// formatUnixTime formats Unix seconds as an RFC 3339 time, or "-" if the value is invalid.
func formatUnixTime(value json.RawMessage) string {
	var at float64
	if err := json.Unmarshal(value, &at); err != nil || at <= 0 || at > 253402300799 { // year 9999
		return "-"
	}
	return time.Unix(int64(at), 0).UTC().Format(time.RFC3339)
}

// formatGiB formats a number of bytes in GiB.
func formatGiB(value json.RawMessage) string {
	var bytes float64
	if err := json.Unmarshal(value, &bytes); err != nil || bytes <= 0 {
		return "-"
	}
	return strconv.FormatFloat(bytes/(1<<30), 'f', 1, 64) + " GiB"
}

// steersTerminal reports whether r is a control character, or changes the direction of the text after it.
func steersTerminal(r rune) bool {
	bidiEmbedding := r >= 0x202a && r <= 0x202e
	bidiIsolate := r >= 0x2066 && r <= 0x2069
	return unicode.IsControl(r) || bidiEmbedding || bidiIsolate
}

// shellWord makes text safe to print as one word of a command.
func shellWord(text string) string { return wording.ShellWord(oneLine(text)) }

// oneLine makes text safe to print on one line by replacing line breaks and other control characters.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if steersTerminal(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, "\uFFFD"))
}
