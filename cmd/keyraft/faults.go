//go:build faults

package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/server"
)

// injectFaults prepares a node for "make chaos" (ADR 45). The file in CHAOS_CLOCK_FILE holds the offset of the
// node's clock in nanoseconds, as 8 bytes in little-endian order. A change of the file takes effect at once. With
// CHAOS_HOLDS_LEVEL=true, the cluster stays at the lowest feature level that is served, as it does during an upgrade.
func injectFaults(node *server.Config) error {
	path, ok := os.LookupEnv("CHAOS_CLOCK_FILE")
	if !ok {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // the mapping stays
	offset, err := syscall.Mmap(int(file.Fd()), 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("map %s: %w", path, err)
	}
	node.Now = func() time.Time { return time.Now().Add(time.Duration(binary.LittleEndian.Uint64(offset))) }
	node.Raft.SnapshotLog = 8 << 10 // a round writes too little for the smallest value that the setting allows
	if os.Getenv("CHAOS_HOLDS_LEVEL") == "true" {
		node.Hooks.ConfigureNode = func(c *cluster.Config) { c.Level = command.ServedLevel }
	}
	return nil
}
