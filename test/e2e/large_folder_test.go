package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func TestAFolderCanOwn50000Objects(t *testing.T) {
	testsuite.Join(t, "timing")
	w, nodes := startCluster(t)
	leader := w.awaitLeader(nodes...)

	const apis, subscribersOfEach = 400, 62
	folder := []string{"{kind: Owner, name: company}"}
	for api := range apis {
		folder = append(folder, fmt.Sprintf("{kind: API, name: a%d, spec: {context: /a%[1]d}}", api))
		for i := range subscribersOfEach {
			folder = append(folder, fmt.Sprintf("{kind: Client, name: c%d-%d}", api, i),
				fmt.Sprintf("{kind: Subscription, spec: {api: a%d, client_id: c%[1]d-%d}}", api, i))
		}
	}

	for _, want := range []string{"Applied 50000 of 50000 changes", "the cluster matches the files"} {
		var out, errs strings.Builder
		apply := exec.CommandContext(t.Context(), w.bin, "apply", "-f", "-") // w.cli has too little patience
		apply.Env = append(os.Environ(), "KEYRAFT_TOKEN="+w.admin, "KEYRAFT_ADDR="+leader.Base)
		apply.Stdin, apply.Stdout, apply.Stderr = strings.NewReader(strings.Join(folder, "\n---\n")), &out, &errs

		require.NoError(t, apply.Run(), &errs)
		assert.NotContains(t, errs.String(), "warning", "the dry run must have room too")
		assert.Contains(t, out.String()[max(out.Len()-200, 0):], want)
	}
	w.equalChecksums(nodes...)
}
