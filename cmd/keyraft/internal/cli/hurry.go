package cli

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// watchForHurry returns a channel that is closed at Ctrl-C, or at a signal within delay of a SIGTERM. Any later signal ends the process.
func watchForHurry(delay time.Duration) <-chan struct{} {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)

	hurry := make(chan struct{})
	go func() {
		defer signal.Stop(signals)
		if <-signals == syscall.SIGTERM {
			select {
			case <-signals:
			case <-time.After(delay):
				return
			}
		}
		close(hurry)
	}()
	return hurry
}
