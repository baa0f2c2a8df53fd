package process

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/keyraft/keyraft/server/config"
)

// configCheckEvery is how often a process looks whether its configuration file has changed. Nobody can send a
// signal on Windows, or within an image that has no shell.
const configCheckEvery = 5 * time.Second

// Reload tells a running node or gateway when and how to read its settings again. Only log_level takes effect;
// certificates and credentials are read from their files anyway. The zero value never reloads.
type Reload struct {
	Signal  <-chan os.Signal
	File    string          // the configuration file, or ""
	Started config.Settings // the settings at the start
	Load    func() (config.Settings, error)
}

// Watch reloads after each signal and each change of the file, until stop is called.
func (r Reload) Watch(level *LogLevel, log *slog.Logger) (stop func()) {
	if r.Load == nil {
		return func() {}
	}

	ctx, cancel := context.WithCancel(context.Background())
	var ticks <-chan time.Time
	seen := r.readFile()
	if r.File != "" {
		ticks = time.Tick(configCheckEvery)
	}

	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-r.Signal:
			case <-ticks:
				if r.readFile() == seen {
					continue
				}
			}
			seen = r.readFile()
			r.apply(level, log)
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// readFile returns the content of the file, or "" if it is unreadable or a pipe.
func (r Reload) readFile() string {
	if info, err := os.Stat(r.File); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	text, _ := os.ReadFile(r.File) // Load reports the error
	return string(text)
}

func (r Reload) apply(level *LogLevel, log *slog.Logger) {
	settings, err := r.Load()
	if err != nil {
		log.Error("cannot reload the settings; the previous ones stay in use", "error", err)
		return
	}
	var waiting []string
	for i, setting := range settings {
		switch {
		case setting.Key == "log_level":
			level.configure(setting.Value)
			log.Info("the settings were reloaded", "log_level", setting.Value, "from", setting.Where)
		case setting.Key == "peers": // it is read again for each new node
		case setting.Value != r.Started[i].Value:
			waiting = append(waiting, setting.Key)
		}
	}
	if len(waiting) > 0 {
		log.Warn("some changed settings need a restart", "settings", waiting)
	}
}
