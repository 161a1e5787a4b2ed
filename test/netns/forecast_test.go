package netns_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// After a failed start, every command warns once with the cause from the status, and none refuses.
func TestCommandsWarnOfAFailedStart(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	hook := filepath.Join(t.TempDir(), "hook")
	if err := os.WriteFile(hook, []byte("#!/bin/sh\n[ ! -e \"$0.$1.$SOLEVIP_NODE\" ]\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, longTTL, func(o *lab.Options) { o.Hook = hook })
	holder := c.holder()
	g := lab.GroupOf(c.says(holder, func(s api.Status) bool { return lab.GroupOf(s).Verdict.State == api.StateReady }))
	broken := hook + ".promote." + g.Verdict.Successor
	c.must(os.WriteFile(broken, nil, 0o600))
	if _, err := c.Ask(t.Context(), holder, "", "switchover", g.Name); err == nil {
		t.Fatal("the switchover succeeded although the hook fails")
	}
	cause := lab.GroupOf(c.says(holder, func(s api.Status) bool {
		v := lab.GroupOf(s).Verdict
		return v.UpOn == holder && v.Cause.Code == "promote-failed"
	})).Verdict.Cause.What

	warns := func(args ...string) {
		out, err := exec.Command(c.Binary, append(args, "--run-dir", c.RunDir(holder))...).CombinedOutput()
		if t.Logf("%v:\n%s", args, out); err != nil || strings.Count(string(out), cause) != 1 {
			t.Errorf("%v: %v; want one warning that %s", args, err, cause)
		}
	}
	warns("switchover", "--dry-run")
	warns("switchover", g.Name, "--dry-run")
	warns("node", "standby", holder, "--dry-run")
	c.must(os.Remove(broken))
	warns("switchover", g.Name)
	c.answers(g.Verdict.Successor)
}
