//go:build failpoints

package failpoint

import (
	"io"
	"net"
	"os"
)

// Reach reports a point to the test, and returns when the test lets it pass. It returns at once if
// no test listens.
func Reach(name string) {
	conn, err := net.Dial("unix", os.Getenv(SocketVariable))
	if err != nil {
		return
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, name+"\n"); err == nil {
		io.Copy(io.Discard, conn)
	}
}
