#!/bin/sh
# hashicorp/raft-wal v0.4.2: GetLog returns an entry that DeleteRange has deleted.
#
# Expected: GetLog below FirstIndex returns raft.ErrLogNotFound, as it does after a restart.
# Seen:     GetLog returns the entry while the entry is in the newest segment.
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
	w, err := wal.Open("log", wal.WithSegmentSize(4096))
	check(err)
	check(w.StoreLogs([]*raft.Log{{Index: 1, Term: 1, Data: []byte("deleted")}, {Index: 2, Term: 1}}))
	check(w.DeleteRange(1, 1))
	first, err := w.FirstIndex()
	check(err)
	var entry raft.Log
	err = w.GetLog(1, &entry)
	fmt.Printf("first index %d; entry 1: %q, %v\n", first, entry.Data, err)
}
GO
go mod init finding 2>/dev/null
go get github.com/hashicorp/raft-wal@v0.4.2 2>/dev/null
got=$(GOMAXPROCS=1 go run .)
echo "$got"
[ "$got" = 'first index 2; entry 1: "deleted", <nil>' ] || exit 1
