//go:build unix

package rollout

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// killChildrenOnCancel makes cancellation reach everything that the shell started.
func killChildrenOnCancel(cmd *exec.Cmd) {
	if terminal, err := os.Open("/dev/tty"); err == nil {
		terminal.Close()
		// Only the foreground process group can prompt for a password, so the command stays in it.
		cmd.Cancel = func() error { return killTree(cmd.Process.Pid) }
		return
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

// killTree kills a process and its descendants. Each is stopped first, so that it cannot start another.
func killTree(pid int) error {
	_ = syscall.Kill(pid, syscall.SIGSTOP)                                 // a failure shows again below
	children, _ := exec.Command("pgrep", "-P", strconv.Itoa(pid)).Output() // fails if there are none
	for field := range strings.FieldsSeq(string(children)) {
		if child, err := strconv.Atoi(field); err == nil {
			_ = killTree(child) // it may have exited
		}
	}
	return syscall.Kill(pid, syscall.SIGKILL)
}
