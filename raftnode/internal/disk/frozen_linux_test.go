package disk

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// frozen says that this test runs as the process that is stopped.
const frozen = "SOLEVIP_TEST_FROZEN"

// frozenLimit is the limit for a write. It leaves seconds to spare on a busy machine.
const frozenLimit = 4 * time.Second

// A daemon that was frozen for longer than a write may take must not leave the quorum. Its disk
// worked, and finished the write meanwhile.
func TestAProcessThatStoodStillDoesNotBlameItsDisk(t *testing.T) {
	if os.Getenv(frozen) != "" {
		writeWhileFrozen()
		return
	}
	p := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	p.Env = append(os.Environ(), frozen+"=1")
	out, err := p.StdoutPipe()
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	for line := ""; line != "writing\n"; {
		if line, err = lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	time.Sleep(frozenLimit + 500*time.Millisecond)
	if err := p.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	rest, err := io.ReadAll(lines)
	if err != nil {
		t.Error(err)
	}
	if err := p.Wait(); err != nil || strings.Contains(string(rest), "hangs") {
		t.Errorf("%v\n%s", err, rest)
	}
}

// writeWhileFrozen has many disks write at once, each for a moment.
func writeWhileFrozen() {
	var all sync.WaitGroup
	for range 20 {
		w := NewStallMonitor(nil, MonitorOptions{Limit: frozenLimit, Fail: func(err error) { fmt.Println(err) }})
		all.Go(func() {
			_ = w.Write("append", func() error { time.Sleep(200 * time.Millisecond); return nil })
		})
	}
	fmt.Println("writing")
	all.Wait()
}
