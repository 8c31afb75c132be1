//go:build !unix

package rollout

import "os/exec"

// killChildrenOnCancel does nothing without process groups: only the shell is killed.
func killChildrenOnCancel(*exec.Cmd) {}
