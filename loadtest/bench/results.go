package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"runtime/debug"
)

// buildCommit returns the Git commit that the program was built from, or "unknown".
func buildCommit() string {
	if c := os.Getenv("KEYRAFT_COMMIT"); c != "" {
		return c
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return s.Value
			}
		}
	}
	return "unknown"
}

// save writes v to path as indented JSON, creating the folder if needed.
func save(path string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}
