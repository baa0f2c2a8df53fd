package storage

import "sync"

// startWatch ends the opening or building of a store at the first failure in Pebble's background work.
// Pebble retries a failed flush for ever and without a pause, and pebble.Open waits for that flush.
// The zero value is not usable; see newFaultReporter.
type startWatch struct {
	gaveUp chan struct{} // closed at the first background failure

	mu     sync.Mutex
	active bool  // from the call of run until it returns without a background failure
	cause  error // the first failed write; it explains later failures
	fatal  error // the first failure after which the store must not be used
}

// run calls start on its own goroutine and returns its error, or the first failure in the background.
// After a background failure, Pebble's goroutines stay blocked and keep the store's lock until the process ends.
func (w *startWatch) run(start func() error) error {
	w.mu.Lock()
	w.active = true
	w.mu.Unlock()

	result := make(chan error, 1)
	go func() {
		var err error
		defer func() { result <- err }()
		defer recoverPanic(&err)
		err = start()
	}()
	var err error
	select {
	case err = <-result:
	case <-w.gaveUp:
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.active = w.fatal != nil
	if w.fatal != nil {
		err = w.fatal
	}
	if err != nil && w.cause != nil {
		return w.cause
	}
	return err
}

// noteFailedWrite remembers the first failed write, because Pebble may report only its consequences.
func (w *startWatch) noteFailedWrite(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cause == nil {
		w.cause = err
	}
}

// giveUp makes run return, and then blocks the calling goroutine for ever, so that Pebble cannot retry.
// giveUp does nothing before run, or after run has returned without a background failure.
func (w *startWatch) giveUp(err error) {
	w.mu.Lock()
	active := w.active
	if active && w.fatal == nil {
		w.fatal = err
		close(w.gaveUp)
	}
	w.mu.Unlock()
	if active {
		select {}
	}
}
