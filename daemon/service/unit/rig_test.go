package unit

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/tier"
)

// rig is one item on a real systemd. Its tests change the system, so they run only on a machine of
// test/systemd, which builds and starts them.
type rig struct {
	*testing.T
	name, runDir string
	item         service.Item
	notes        string
}

const (
	patience = time.Minute
	sleeper  = "[Service]\nExecStart=sleep infinity\n"
)

// newRig installs units, each given by its name and its text, and lists the unit called name.
func newRig(t *testing.T, name string, units ...string) *rig {
	if os.Getenv("SOLEVIP_DISPOSABLE_SYSTEMD") == "" {
		tier.Skip(t, tier.Elsewhere, "test/systemd runs this on a machine of its lab")
	}
	r := &rig{T: t, name: name, runDir: filepath.Join(t.TempDir(), `100%n "odd" \x41 $dir`)}
	for i := 0; i < len(units); i += 2 {
		r.must(os.WriteFile("/lib/systemd/system/"+units[i], []byte(units[i+1]), 0o644))
	}
	r.must(r.reload(name))
	return r
}

// reload is a new daemon, whose file lists the units.
func (r *rig) reload(units ...string) error {
	m := NewManager(Options{RunDir: r.runDir, Units: units})
	r.item = m.Item(service.Env{Note: func(text string) { r.notes += text + "\n" }}, service.Spec{Name: r.name})
	return m.Sync(r.within(patience))
}

func (r *rig) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	r.Cleanup(cancel)
	return ctx
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) contains(got, want string) {
	r.Helper()
	if !strings.Contains(got, want) {
		r.Fatalf("got %q, want %q", got, want)
	}
}

func (r *rig) sh(script string) string {
	r.Helper()
	out, err := exec.CommandContext(r.within(patience), "sh", "-ec", script).CombinedOutput()
	if err != nil {
		r.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (r *rig) await(condition string) {
	r.Helper()
	r.sh("until " + condition + "; do sleep 0.05; done")
}

func (r *rig) sees(expected, want service.State, why string) {
	r.Helper()
	if got := r.item.Inspect(r.within(patience), expected); got.State != want || !strings.Contains(got.Why, why) {
		r.Fatalf("got %+v, want %s with %q", got, want, why)
	}
}

func (r *rig) start() {
	r.Helper()
	r.must(r.item.Start(r.within(patience)))
	r.sees(service.Running, service.Running, "")
}

func (r *rig) stop(limit time.Duration) {
	r.Helper()
	r.must(r.item.Stop(r.within(limit)))
	r.sees(service.Stopped, service.Stopped, "")
}

func (r *rig) refusesStartByHand(name string) {
	r.Helper()
	r.sh("systemctl start " + name + "; systemctl is-active " + name + " | grep -x inactive")
}
