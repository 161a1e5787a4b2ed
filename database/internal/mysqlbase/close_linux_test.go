package mysqlbase

import (
	"context"
	"errors"
	"os/exec"
	"testing"

	"github.com/solevip/solevip/database/local"
)

func TestOnlyACloseThatFailsKills(t *testing.T) {
	dir := t.TempDir()
	h, err := New(Kind{Name: "MariaDB"}, &Options{Socket: dir + "/socket", Data: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Disconnect()
	server := exec.CommandContext(t.Context(), "sleep", "3600")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	go server.Wait()
	process := local.ProcessOf(server.Process.Pid)
	h.process = process

	ctx, cancel := context.WithCancel(t.Context())
	cancelled := func(ctx context.Context, _ bool) error { cancel(); return ctx.Err() }
	if err := h.CloseOrKill(ctx, false, cancelled); err == nil || !process.Runs() {
		t.Errorf("a cancelled close ended with %v; the server runs: %v", err, process.Runs())
	}
	fails := func(context.Context, bool) error { return errors.New("it hangs") }
	if err := h.CloseOrKill(t.Context(), false, fails); err != nil || process.Runs() {
		t.Errorf("a failed close ended with %v; the server runs: %v", err, process.Runs())
	}
}
