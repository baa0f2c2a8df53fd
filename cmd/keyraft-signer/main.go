// Command keyraft-signer holds the C library of one external signer for a Keyraft node. The node starts it.
// See docs/operate/signers.md.
package main

import (
	"fmt"
	"os"

	"github.com/keyraft/keyraft/internal/crypto/signers/native"
)

func main() {
	if len(os.Args) != 2 || os.Args[1] != "serve" {
		fmt.Fprintln(os.Stderr, "keyraft-signer is started by 'keyraft server'; see the setting keys.signers")
		os.Exit(2)
	}
	if err := native.Serve(); err != nil {
		fmt.Fprintln(os.Stderr, "keyraft-signer:", err)
		os.Exit(1)
	}
}
