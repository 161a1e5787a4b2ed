package fencing

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// startVCenter runs testdata/vcsim. It returns the address, and a function that performs an event.
func startVCenter(t *testing.T, program string, dir etc) (string, func(event string) string) {
	cmd := exec.Command(program, dir.localize("/etc/solevip/vsphere-ca.crt"))
	cmd.Stderr = os.Stderr
	in, out := must(cmd.StdinPipe()), bufio.NewReader(must(cmd.StdoutPipe()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { in.Close(); _ = cmd.Wait() })
	line := func() string { return strings.TrimSpace(must(out.ReadString('\n'))) }
	return line(), func(event string) string { fmt.Fprintln(in, event); return line() }
}

func TestVSphereStates(t *testing.T) {
	tier.Long(t) // The simulator must be downloaded and compiled.
	program := filepath.Join(t.TempDir(), "vcsim")
	if out, err := exec.Command("go", "build", "-C", "testdata/vcsim", "-buildvcs=false", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, row := range []struct{ events, failure, after string }{
		{"", "", "poweredOff"},
		{"stop", "", "poweredOff"},
		{"suspend", "", "poweredOff"},
		{"move disconnect", "", "poweredOff"},
		{"stop disconnect", "host is disconnected", "poweredOff"},
		{"stop orphan", "orphaned", "poweredOff"},
		{"stop managed-esxi", "vCenter instead", "poweredOff"},
		{"rename", "sees 0 virtual machines", "poweredOn"},
		{"duplicate", "sees 2 virtual machines", "poweredOn"},
	} {
		t.Run(row.events, func(t *testing.T) {
			dir := etc(t.TempDir())
			dir.write("vsphere.pass", "\ufeffs3cret<&>ü\r\n")
			address, perform := startVCenter(t, program, dir)
			for _, event := range strings.Fields(row.events) {
				perform(event)
			}
			d := dir.hypervisor(t, "vsphere", address)
			expectFence(t, d, row.failure)
			if got := perform(""); got != row.after+" 0" {
				t.Errorf("state and open sessions: %s", got)
			}
			if row.events != "" {
				return
			}
			expectPowerOn(t, d)
			perform("stop")
			perform("maintain")
			if d.(fence.Starter).On(t.Context(), fence.Shot{}) == nil {
				t.Error("a task that failed counts as done")
			}
			dir.write("vsphere.pass", "s3cret")
			if r := expectFence(t, d, "Login"); r.Causes.First().Code != problem.FenceLoginRefused {
				t.Errorf("a wrong password: %v", r.Causes)
			}
		})
	}
}

func TestVSphereDoesNotGuess(t *testing.T) {
	tier.Lab(t)
	dir, other := etc(t.TempDir()), serve(t, (*httptest.Server).StartTLS, http.NotFound)
	dir.write("vsphere.pass", "s3cret")
	dir.write("vsphere-ca.crt", other.ca())
	d := dir.hypervisor(t, "vsphere", other.address())
	expectFence(t, d, "HTTP status 404")
	expectFence(t, dir.hypervisor(t, "vsphere", strings.Replace(other.address(), "127.0.0.1", "localhost", 1)), "CERTIFICATE_VERIFY_FAILED")
	expectNoGuess(t, d, other)
}
