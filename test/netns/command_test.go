package netns_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The commands, as `solevip-lab --help` has them.
func TestLabByItsCommands(t *testing.T) {
	tier.Lab(t)
	need.Available(t, lab.Available(lab.Solevip))
	name, dir := fmt.Sprintf("c%d", os.Getpid()), t.TempDir()+"/lab"
	command := func(args ...string) (string, error) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		out, err := exec.CommandContext(ctx, solevipLab, append(args, "--name", name, "--dir", dir)...).CombinedOutput()
		return string(out), err
	}
	t.Cleanup(func() {
		command("down")
		nothingLeft(t, name)
	})
	steps := []struct {
		args []string
		says string
		errs bool
	}{
		{args: []string{"status"}, says: "solevip-lab up", errs: true},
		{args: []string{"up", "--bin", solevip, "--ttl", "1.5s"}, says: "answers for 10.77.0.50"},
		{args: []string{"up", "--bin", solevip}, says: "exists already", errs: true},
		{args: []string{"status"}, says: "is answered for by db"},
		{args: []string{"cut", "arb"}},
		{args: []string{"status"}, says: "cut: arb <->"},
		{args: []string{"heal"}},
		{args: []string{"power-off", "arb"}},
		{args: []string{"kill", "arb"}, says: "power it on first", errs: true},
		{args: []string{"status"}, says: "arb  power off"},
		{args: []string{"power-on", "arb"}},
		{args: []string{"bmc", "db1", "stuck"}},
		{args: []string{"bmc", "db1", "heal"}},
		{args: []string{"logs"}, says: "power off arb"},
		{args: []string{"down"}},
		{args: []string{"down"}, says: "there is none", errs: true},
	}
	for _, s := range steps {
		out, err := command(s.args...)
		if (err != nil) != s.errs || !strings.Contains(out, s.says) {
			t.Fatalf("solevip-lab %s: %v; want %q in:\n%s", strings.Join(s.args, " "), err, s.says, out)
		}
	}
}

// nothingLeft checks that a lab's namespaces, and with them its processes, and its files are gone.
func nothingLeft(t *testing.T, name string) {
	t.Helper()
	for _, pattern := range []string{"/run/netns/solevip-" + name + "-*", lab.DefaultRoot + "/" + name} {
		if left, err := filepath.Glob(pattern); err != nil || len(left) > 0 {
			t.Errorf("left: %v, %v", left, err)
		}
	}
}
