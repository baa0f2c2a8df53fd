#!/bin/sh
# hashicorp/raft-wal v0.4.2: a log that is closed right after a segment has filled accepts no more entries.
#
# Expected: after Close and Open, StoreLog works. A comment in runRotate says that recovery handles this case.
# Seen:     every StoreLog fails with "segment is sealed", also after the next Open.
#
# Needs Go. Exits 1 if the behaviour has changed.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
mkdir log
cat > main.go <<'GO'
package main

import (
	"fmt"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	for range [100]int{} { // Close races with the goroutine that begins the next segment
		w, err := wal.Open("log", wal.WithSegmentSize(4096))
		check(err)
		last, err := w.LastIndex()
		check(err)
		err = w.StoreLog(&raft.Log{Index: last + 1, Term: 1, Data: make([]byte, 5000)})
		check(w.Close())
		if err != nil {
			w, err = wal.Open("log", wal.WithSegmentSize(4096))
			check(err)
			fmt.Println("append after two restarts:", w.StoreLog(&raft.Log{Index: last + 1, Term: 1}))
			return
		}
	}
	fmt.Println("all appends worked")
}
GO
go mod init finding 2>/dev/null
go get github.com/hashicorp/raft-wal@v0.4.2 2>/dev/null
got=$(GOMAXPROCS=1 go run .)
echo "$got"
[ "$got" = 'append after two restarts: segment is sealed' ] || exit 1
