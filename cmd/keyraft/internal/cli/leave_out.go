package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/internal/match"
)

const leaveOutFlag = "leave-out"

// resolveLeftOut replaces the names in --leave-out by IDs. It refuses one that fits nobody, or the new version would admit the
// subscriber whom it was to leave out.
func (r resolver) resolveLeftOut(f *pflag.Flag) error {
	values := valuesOf(f)
	for i, value := range values {
		kind, prefix := kindApplication, "application/"
		if !strings.HasPrefix(value, prefix) {
			kind, prefix = kindClient, "client/"+match.Resident+"/"
		}
		value = strings.Replace(value, "client/"+builtInManager+"/", prefix, 1)
		text, isKnownForm := strings.CutPrefix(value, prefix)
		if !isKnownForm || kind == kindApplication && generatedID.MatchString(text) {
			continue
		}

		id, err := r.resolve(kind, "", text)
		if err != nil {
			return fmt.Errorf("--%s: %w", f.Name, err)
		}
		if problem := r.cmd.Annotations[unmatchedName]; problem != "" && !strings.HasPrefix(f.Name, "remove-") {
			return fmt.Errorf("--%s: %s; nothing was changed", f.Name, problem)
		}
		values[i] = prefix + id
	}
	setValues(f, values)
	return nil
}
