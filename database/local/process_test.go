package local

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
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

// fullListener answers no more SYNs. It returns the connection that fills its queue.
func fullListener(t *testing.T) net.Conn {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	raw, _ := listener.SyscallConn()
	raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) })
	first, failed := net.Dial("tcp", listener.Addr().String())
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { first.Close() })
	return first
}

func TestDisconnectConcernsOneProcessAndOneAddress(t *testing.T) {
	need.NetNamespaces(t)
	elsewhere := fullListener(t)
	to := fullListener(t).RemoteAddr().(*net.TCPAddr).AddrPort()
	attempt := func(of int, limit time.Duration) error {
		ended := make(chan error, 1)
		go func() {
			_, err := net.DialTimeout("tcp", to.String(), limit)
			ended <- err
		}()
		for {
			select {
			case err := <-ended:
				return err
			case <-time.After(10 * time.Millisecond):
				if err := ProcessOf(of).Disconnect(to); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if err := attempt(os.Getppid(), 200*time.Millisecond); !os.IsTimeout(err) {
		t.Errorf("another process's attempt ends with %v", err)
	}
	if err := attempt(os.Getpid(), time.Minute); !errors.Is(err, syscall.ECONNABORTED) {
		t.Errorf("its own attempt ends with %v", err)
	}
	if _, err := elsewhere.Write([]byte("x")); err != nil {
		t.Errorf("a connection to another port: %v", err)
	}
}
