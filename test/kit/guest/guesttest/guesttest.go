package guesttest

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/guest"
	"github.com/solevip/solevip/test/kit/need"
)

const (
	kernelVariable = "SOLEVIP_KERNEL"   // names the kernel
	insideVariable = "SOLEVIP_IN_GUEST" // is set for a test binary that runs in a guest
)

// Kernel is the kernel to test with: the one that SOLEVIP_KERNEL names, or Debian 12's.
func Kernel() guest.Kernel { return cmp.Or(guest.Kernel(os.Getenv(kernelVariable)), guest.Debian12) }

// Require ends the test unless guests can boot here.
func Require(t *testing.T) {
	t.Helper()
	need.Available(t, Kernel().Available())
}

// Start boots a guest with the given programs and no network card. It runs until the test ends.
func Start(t *testing.T, programs ...string) guest.Machine {
	t.Helper()
	Require(t)
	dir, err := os.MkdirTemp("", "solevip-guest-") // t.TempDir may have commas in its name
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	image, err := guest.BuildImage(dir, Kernel(), programs...)
	must(t, err)
	m := guest.Machine{Image: image, Shared: dir, Dir: dir, MemoryMB: 1024}
	emulator, err := m.Prepare(nil)
	must(t, err)
	runtime.LockOSThread() // the emulator dies with this thread, also if the test binary is killed
	emulator.SysProcAttr.Pdeathsig = syscall.SIGKILL
	must(t, guest.Start(emulator))
	t.Cleanup(func() {
		emulator.Process.Kill()
		emulator.Wait()
		if t.Failed() {
			t.Log("the guest's console:\n" + m.Console())
		}
	})
	return m
}

// Inside moves a top-level test into a guest, with the given programs and the package's testdata.
// It reports true in the guest. On the host it reports false, after the test has run in the guest:
//
//	if !guesttest.Inside(t, "ipvsadm") {
//		return
//	}
func Inside(t *testing.T, programs ...string) bool {
	t.Helper()
	if os.Getenv(insideVariable) != "" {
		return true
	}
	self, err := os.Executable()
	must(t, err)
	m := Start(t, append([]string{self}, programs...)...)
	if _, err := os.Stat("testdata"); err == nil {
		must(t, os.CopyFS(filepath.Join(m.Shared, "testdata"), os.DirFS("testdata")))
	}
	pattern := "^" + t.Name() + "$"
	if _, subtests, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		pattern += "/" + subtests
	}
	test := guest.Quote(filepath.Base(self), "-test.v", "-test.timeout=9m", "-test.run", pattern)
	out, err := m.Run(t.Context(), fmt.Sprintf("cd %s && %s=1 %s 2>&1", guest.Quote(m.Shared), insideVariable, test))
	t.Log("in the guest:\n" + out)
	must(t, err)
	if !strings.Contains(out, "--- PASS: "+t.Name()+" ") {
		t.Fatal("the test was skipped or not found in the guest")
	}
	return false
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
