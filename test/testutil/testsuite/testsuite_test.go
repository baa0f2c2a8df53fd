package testsuite

import (
	"os"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
)

// recorder notes how a test ends, where a real one would fail the run.
type recorder struct {
	testing.TB
	name, outcome string
}

func (r *recorder) Name() string          { return r.name }
func (r *recorder) Skipf(string, ...any)  { r.end("skipped") }
func (r *recorder) Fatalf(string, ...any) { r.end("failed") }

func (r *recorder) end(outcome string) {
	r.outcome = outcome
	runtime.Goexit()
}

func TestWhoRunsWhen(t *testing.T) {
	installed := os.Args[0]
	for name, tt := range map[string]struct {
		join                       func(testing.TB, string)
		selected, require, program string
		want                       string
	}{
		"no suite selected":         {join: Join, want: "skipped"},
		"another suite":             {join: Join, selected: "nginx", want: "skipped"},
		"its suite":                 {join: Join, selected: "mail", program: installed, want: "ran"},
		"all suites":                {join: Join, selected: "all", want: "ran"},
		"part without a program":    {join: JoinInPart, want: "ran"},
		"part with a program":       {join: JoinInPart, program: installed, require: "all", want: "skipped"},
		"part in its suite":         {join: JoinInPart, selected: "mail", program: installed, want: "ran"},
		"program without any suite": {selected: "all", program: installed, want: "failed"},
		"missing program":           {join: Join, selected: "mail", program: "no-such-program", want: "skipped"},
		"missing required program":  {join: Join, selected: "mail", program: "no-such-program", require: "all", want: "failed"},
	} {
		t.Setenv("KEYRAFT_SUITE", tt.selected)
		t.Setenv("KEYRAFT_REQUIRE", tt.require)

		test := &recorder{TB: t, name: name, outcome: "ran"}
		var running sync.WaitGroup
		running.Go(func() {
			if tt.join != nil {
				tt.join(test, "mail")
			}
			if tt.program != "" {
				test.name += "/subtest"
				Program(test, tt.program, "a-package")
			}
		})
		running.Wait()

		assert.Equal(t, tt.want, test.outcome, name)
	}
}
