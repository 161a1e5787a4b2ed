package mysqlbase

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"testing"

	"github.com/solevip/solevip/database/local"

	"github.com/solevip/solevip/database/locate"
)

func TestOnlyACloseThatFailsKills(t *testing.T) {
	dir := t.TempDir()
	h, err := New(Kind{Name: "MariaDB", Locator: locate.MariaDB}, &Options{Socket: dir + "/socket", Data: dir})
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
	if err := h.DemoteOrKill(ctx, false, cancelled); err == nil || !process.Runs() {
		t.Errorf("a cancelled close ended with %v; the server runs: %v", err, process.Runs())
	}
	fails := func(context.Context, bool) error { return errors.New("it hangs") }
	if err := h.DemoteOrKill(t.Context(), false, fails); err != nil || process.Runs() {
		t.Errorf("a failed close ended with %v; the server runs: %v", err, process.Runs())
	}
}

// Only its socket shows a server that runs in a container.
func TestAServerWithAFullQueueListens(t *testing.T) {
	h := &Host{o: &Options{Socket: t.TempDir() + "/s"}}
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	if err := errors.Join(syscall.Bind(fd, &syscall.SockaddrUnix{Name: h.o.Socket}), syscall.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	for range 3 { // the first connection fills the queue
		if !h.listens() {
			t.Fatal("nobody seems to listen")
		}
	}
}
