//go:build unix

package rollout

import (
	"os/exec"
	"syscall"
)

// killChildrenOnCancel makes cancellation reach everything that the shell started.
func killChildrenOnCancel(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
