package cli

import (
	"cmp"
	"runtime"
	"runtime/debug"
	"sync"

	"github.com/spf13/cobra"
)

// newVersionCommand builds "keyraft version".
func newVersionCommand(io console) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version of this binary",
		Example: "  keyraft version\n  keyraft version --output json",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := newPrinter(cmd, io.Out)
			if err != nil {
				return err
			}
			v := io.readVersion()
			if out.json {
				return out.value(v)
			}
			line := "keyraft " + v.Version
			if v.Commit != "" {
				line += " (" + v.Commit + ")"
			}
			return out.write(line + ", " + v.Go + " " + v.Platform + "\n")
		},
	}
	return cmd
}

// version holds the build information of the binary.
type version struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Modified bool   `json:"modified,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func (c console) readVersion() version {
	v := version{Version: "unknown", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	info, ok := readBuildInfo()
	if !ok {
		return v
	}
	v.Version = cmp.Or(info.Main.Version, v.Version)
	v.Version = cmp.Or(c.Version, v.Version)
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.modified":
			v.Modified = s.Value == "true"
		}
	}
	return v
}

// readBuildInfo parses the list of all modules only once, since each request names the version.
var readBuildInfo = sync.OnceValues(debug.ReadBuildInfo)
