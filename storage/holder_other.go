//go:build !unix

package storage

// LockHolder returns 0, because this system does not tell which process holds a lock.
func LockHolder(string) int { return 0 }
