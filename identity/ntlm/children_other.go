//go:build !unix

package ntlm

import "os/exec"

// killChildrenOnCancel does nothing, because this system has no process groups.
func killChildrenOnCancel(*exec.Cmd) {}
