// Package earlygc spares the program a garbage collection while it starts, which would take a third of a short command's CPU time.
// It imports next to nothing, so that it is initialized before the packages that fill the heap.
package earlygc

import (
	"os"
	"runtime/debug"
	"sync"
)

// startPercent puts the first collection at a heap of 16 MiB.
const startPercent = 400

// End brings the usual pace of collections back. Only its first call has an effect.
var End = postpone()

func postpone() (end func()) {
	if os.Getenv("GOGC") != "" {
		return func() {}
	}
	usual := debug.SetGCPercent(startPercent)
	return sync.OnceFunc(func() { debug.SetGCPercent(usual) })
}
