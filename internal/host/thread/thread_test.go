package thread

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// The whole process sees the main thread's namespace in /proc/self.
func TestTheFirstThreadStaysWhereItIs(t *testing.T) {
	for range 1000 {
		Run(func() {
			if unix.Gettid() == os.Getpid() {
				t.Error("taken away")
			}
		})
	}
}
