//go:build !failpoints

package failpoint_test

import (
	"io"
	"net"
	"testing"

	"github.com/solevip/solevip/database/failpoint"
)

func TestAReleaseIgnoresTheSocket(t *testing.T) {
	t.Chdir(t.TempDir()) // a socket's path must be short
	const socket = "points"
	t.Setenv(failpoint.SocketVariable, socket)
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	first := make(chan string, 1)
	go func() {
		defer close(first)
		if conn, err := listener.Accept(); err == nil {
			defer conn.Close()
			name := make([]byte, len("test"))
			io.ReadFull(conn, name)
			first <- string(name)
		}
	}()

	failpoint.Reach("some.point")

	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	io.WriteString(conn, "test")
	if got := <-first; got != "test" {
		t.Errorf("the first connection sent %q, want the test's own", got)
	}
}
