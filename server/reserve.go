package server

import (
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/server/config"
)

// reserveOf returns the disk reserve that the settings ask for.
func reserveOf(s config.Storage) space.Reserve {
	return space.Reserve{Ballast: uint64(s.Ballast), Low: uint64(s.LowSpace), Full: uint64(s.FullSpace)}
}
