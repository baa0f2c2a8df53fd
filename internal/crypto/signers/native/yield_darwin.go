//go:build amd64 || arm64

package native

// yieldCore does nothing, since a thread of a higher priority takes the core at once.
func yieldCore() {}
