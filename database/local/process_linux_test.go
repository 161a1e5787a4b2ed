package local

import (
	"context"
	"os/exec"
	"testing"
	"time"
)

func TestInitIsNeverSignalled(t *testing.T) {
	// Signal 0 only asks whether one could be sent.
	if err := ProcessOf(1).Signal(0); err == nil {
		t.Error("process 1 was signalled")
	}
}

func TestAwaitExit(t *testing.T) {
	child := exec.CommandContext(t.Context(), "sleep", "600")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	p := ProcessOf(child.Process.Pid)
	brief, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if p.AwaitExit(brief) == nil || (Process{}).AwaitExit(t.Context()) == nil {
		t.Error("a process that runs, or isn't known, is said to have ended")
	}
	time.AfterFunc(20*time.Millisecond, func() { child.Process.Kill() })
	if err := p.AwaitExit(t.Context()); err != nil || p.Runs() {
		t.Errorf("after the kill: %v; it runs: %v", err, p.Runs())
	}
	child.Wait()
}
