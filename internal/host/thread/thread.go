package thread

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Run calls f on a thread that ends when f returns, and waits for it. It never uses the main
// thread, which can't end, and whose namespace the whole process sees in /proc/self.
func Run(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() {
			defer runtime.UnlockOSThread()
			Run(f) // this goroutine occupies the main thread, so the next one gets another
			return
		}
		f() // the thread stays locked, and so ends with the goroutine
	}()
	<-done
}
