package server

import (
	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/server/config"
)

// reserveOf returns the disk reserve that the settings ask for.
func reserveOf(s config.Storage) cluster.Reserve {
	return cluster.Reserve{Ballast: uint64(s.Ballast), Low: uint64(s.LowSpace), Full: uint64(s.FullSpace)}
}
