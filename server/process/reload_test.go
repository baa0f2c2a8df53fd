package process

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

func TestChangedFileSetsTheLogLevel(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "keyraft.yaml")
		edit := func(text string) {
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			time.Sleep(configCheckEvery)
			synctest.Wait()
		}
		load := func() (config.Settings, error) {
			_, settings, err := config.Load(config.Sources{File: file})
			return settings, err
		}
		edit("log_level: info")
		started, err := load()
		require.NoError(t, err)
		var log strings.Builder
		level := NewLogLevel("info")
		stop := Reload{File: file, Started: started, Load: load}.Watch(level, NewLogger("text", level, &log))

		edit("log_level: debug\nwrite_timeout: 9s")
		assert.Equal(t, slog.LevelDebug, level.Level())
		edit("log_level: loud")
		assert.Equal(t, slog.LevelDebug, level.Level())
		stop()
		assert.Contains(t, log.String(), `need a restart" settings=[write_timeout]`)
		assert.Contains(t, log.String(), "the previous ones stay in use")
	})
}

func TestTemporaryLogLevelEnds(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		level := NewLogLevel("warn")
		level.SetUntil(slog.LevelDebug, time.Now().Add(time.Hour))
		assert.Equal(t, slog.LevelDebug, level.Level())
		time.Sleep(time.Hour)
		assert.Equal(t, slog.LevelWarn, level.Level())
	})
}
