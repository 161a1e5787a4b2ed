package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/server"
)

// TestPanicIsNotHeldUp: a daemon that panics must end, to be started again within its lease, though nobody reads its standard error.
func TestPanicIsNotHeldUp(t *testing.T) {
	const child = "SOLEVIP_TEST_PANIC"
	if os.Getenv(child) != "" {
		log := server.LogTo(os.Stderr)
		written := make(chan bool)
		go func() {
			fmt.Fprint(log, strings.Repeat("log", 1<<20)) // waits for its reader
			close(written)
		}()
		select {
		case <-written:
			return // with success, which is wrong
		case <-time.After(10 * time.Millisecond):
			panic(strings.Repeat("panic", 1<<20))
		}
	}
	unread, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer unread.Close()
	defer to.Close()
	c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	c.Env, c.Stderr = append(os.Environ(), child+"=yes"), to
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(time.Minute, func() { _ = c.Process.Kill() })
	err = c.Wait()
	if !late.Stop() || err == nil {
		t.Errorf("it should have ended by its panic: %v", err)
	}
}
