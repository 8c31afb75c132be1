//go:build unix

package rollout

import (
	"io"
	"os/exec"
	"testing"
)

func TestKillTreeReachesGrandchildren(t *testing.T) {
	if _, err := exec.LookPath("pgrep"); err != nil {
		t.Skip(err)
	}
	cmd := exec.Command("sh", "-c", `( (echo; sleep 20; echo survived); true ); true`)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	if _, err := out.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if err := killTree(cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}
	if rest, _ := io.ReadAll(out); len(rest) > 0 {
		t.Errorf("after the kill the command printed %q", rest)
	}
}
