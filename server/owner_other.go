//go:build !unix

package server

import "io/fs"

// ownerOf returns 0, because files have no user IDs here.
func ownerOf(fs.FileInfo) int { return 0 }
