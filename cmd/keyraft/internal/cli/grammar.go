package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// overridableFlags may be repeated, so that a wrapper script can set defaults. The last value applies.
var overridableFlags = []string{"addr", "token", "token-file", "cacert", "output"}

// applyGrammar gives all commands the rules of docs/reference/cli.md: the common flags, repeated flags, changes to
// lists (lists.go), and names in place of IDs (names.go).
func applyGrammar(root *cobra.Command, c console) {
	addOutput(root)
	root.PersistentFlags().BoolP("yes", "y", false, yesHelp)
	walkCommands(root, func(cmd *cobra.Command) {
		addListFlags(cmd)
		cmd.Flags().VisitAll(keepURLsWhole)
		cmd.Flags().VisitAll(watchRepetition)
		cmd.PersistentFlags().VisitAll(watchRepetition)
	})

	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if cmd.DisableFlagParsing { // a request of the shell's completion
			return nil
		}
		if _, err := newPrinter(cmd, c.Out); err != nil {
			return err
		}

		for _, f := range givenFlags(cmd) {
			if value, ok := f.Value.(*singleValue); ok && len(value.given) > 1 {
				return usage.Errorf("--%s takes one value, but got %d; keep one", f.Name, len(value.given))
			}
			if field := fieldOfFlag(cmd, f); isSetByPair(cmd, args, field) {
				return usage.Errorf("--%s and %s=… set the same field; keep one", f.Name, field)
			}
			if name := baseFlagName(f); strings.HasSuffix(name, "scope") || name == "scopes" {
				splitAtSpaces(f)
			}
		}

		cmd.SetContext(context.WithValue(cmd.Context(), typedArgsKey{}, slices.Clone(args)))
		if err := resolveNames(cmd, c, args); err != nil {
			return err
		}
		return prepareListFlags(cmd)
	}
}

// dashedID matches a base64url ID of 12 bytes or more that begins with a dash, as one in 64 does.
var dashedID = lazyregexp.New(`^-[\w-]{15,}$`)

// protectDashedIDs moves such an ID, and the arguments that follow it, behind "--", so that it is not read as a flag.
func protectDashedIDs(root *cobra.Command, words []string) []string {
	cmd, _, err := root.Find(words)
	if takesArgs := strings.Contains(cmd.Use, " "); err != nil || !takesArgs || slices.Contains(words, "--") {
		return words
	}

	var kept, moved []string
	for i := 0; i < len(words); i++ {
		word := words[i]
		name, isLong := strings.CutPrefix(word, "--")
		id := dashedID.MatchString(word) && word != strings.ToLower(word) // no flag has a capital
		plain := word == "-" || !strings.HasPrefix(word, "-")
		if id || plain && moved != nil {
			moved = append(moved, word)
			continue
		}

		kept = append(kept, word)
		f := cmd.Flag(name)
		if !isLong && !plain {
			f = findShortFlag(cmd, word[1:])
		}
		if !plain && f != nil && f.NoOptDefVal == "" {
			if i++; i == len(words) {
				return words // the flag lacks its value
			}
			kept = append(kept, words[i])
		}
	}

	if moved == nil {
		return words
	}
	return slices.Concat(kept, []string{"--"}, moved)
}

// findShortFlag returns the flag in a group of short ones, such as the o of -yo, whose value is the next word. It is nil if there is none.
func findShortFlag(cmd *cobra.Command, letters string) *pflag.Flag {
	for i := range len(letters) {
		letter := letters[i : i+1]
		f := cmp.Or(cmd.LocalFlags().ShorthandLookup(letter), cmd.InheritedFlags().ShorthandLookup(letter))
		if f == nil || i == len(letters)-1 {
			return f
		}
		if f.NoOptDefVal == "" { // the rest is its value
			break
		}
	}
	return nil
}

// fieldOfFlag returns the JSON field that a flag sets: the one in its help, or else the one of the same name.
func fieldOfFlag(cmd *cobra.Command, f *pflag.Flag) string {
	if found := fieldInHelp.FindStringSubmatch(cmp.Or(cmd.Flag(baseFlagName(f)), f).Usage); found != nil {
		return found[1]
	}
	return f.Name
}

// isSetByPair reports whether --set or an argument gives the field as FIELD=VALUE.
func isSetByPair(cmd *cobra.Command, args []string, field string) bool {
	pairs := valuesOf(cmd.Flag("set"))
	if strings.Contains(cmd.Use, "FIELD=VALUE") {
		pairs = append(pairs, args...)
	}
	return slices.ContainsFunc(pairs, func(pair string) bool { return strings.HasPrefix(pair, field+"=") })
}

type typedArgsKey struct{}

// typedArg returns an argument for a message, as it was before a name gave way to its ID.
func typedArg(cmd *cobra.Command, i int) string {
	args, _ := cmd.Context().Value(typedArgsKey{}).([]string)
	return oneLine(args[i])
}

func walkCommands(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, child := range cmd.Commands() {
		walkCommands(child, visit)
	}
}

func givenFlags(cmd *cobra.Command) (given []*pflag.Flag) {
	cmd.Flags().Visit(func(f *pflag.Flag) { given = append(given, f) })
	return given
}

// valuesOf returns the values of a flag, which may be nil.
func valuesOf(f *pflag.Flag) []string {
	if f == nil || !f.Changed {
		return nil
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return slices.Clone(list.GetSlice())
	}
	return []string{f.Value.String()}
}

// setValues overwrites a flag that holds text.
func setValues(f *pflag.Flag, values []string) {
	f.Changed = true
	if list, ok := f.Value.(pflag.SliceValue); ok {
		_ = list.Replace(append([]string{}, values...)) // any text is valid
	} else {
		_ = f.Value.Set(values[0])
	}
}

func splitAtSpaces(f *pflag.Flag) {
	if _, isList := f.Value.(pflag.SliceValue); isList {
		setValues(f, withoutRepeats(strings.Fields(strings.Join(valuesOf(f), " "))))
	}
}

func withoutRepeats(values []string) (distinct []string) {
	for _, value := range values {
		if !slices.Contains(distinct, value) {
			distinct = append(distinct, value)
		}
	}
	return distinct
}

// singleValue remembers the values of a flag that can hold only one. Set does not refuse a second one itself,
// because pflag would quote it, and it may be a secret.
type singleValue struct {
	pflag.Value
	given []string
}

func (v *singleValue) Set(text string) error {
	v.given = withoutRepeats(append(v.given, text))
	return v.Value.Set(text)
}

func watchRepetition(f *pflag.Flag) {
	switch f.Value.(type) {
	case pflag.SliceValue, *settingFlag, *commaList, *singleValue:
		return
	}
	if f.Value.Type() != "bool" && !slices.Contains(overridableFlags, f.Name) {
		f.Value = &singleValue{Value: f.Value}
	}
	if f.DefValue == "0s" { // the help no longer sees that this is a zero duration
		f.DefValue = "0"
	}
}

// commaList is a text flag whose repetitions are joined with commas.
type commaList string

func (l *commaList) String() string { return string(*l) }
func (l *commaList) Type() string   { return "strings" }

func (l *commaList) Set(text string) error {
	if *l != "" {
		*l += ","
	}
	*l += commaList(text)
	return nil
}
