package mariadb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestUnit: systemd starts the server in the role that the ledger says, and only then.
func TestUnit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1)
	n.o.Control, n.o.Unit, n.o.RoleFile = "", filepath.Base(n.dir)+".service", n.dir+"/run/role"
	program(n.dir+"/solevip", `[ "$*" = "db role orders" ] && cat `+n.dir+"/ledger")
	must(t, os.WriteFile(n.dir+"/drop-in", []byte(n.installer.dropIn(Plan{Group: "orders", Program: n.dir + "/solevip"})), 0o600))
	for _, role := range []database.Role{database.Primary, database.Replica} {
		if err := n.Start(n.ctx(), role); err == nil {
			t.Fatal("it starts, though nobody says as what")
		}
	}
	startsAs := func(role string) {
		t.Helper()
		arguments, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", n.host.Find().ID))
		must(t, err)
		if !strings.Contains(string(arguments), "--init-rpl-role="+role) || n.check().Writable {
			t.Errorf("it starts with %q, and not as a closed %s", arguments, role)
		}
		must(t, n.host.Stop(n.ctx()))
	}
	for role, name := range map[database.Role]string{database.Primary: "MASTER", database.Replica: "SLAVE"} {
		must(t, os.WriteFile(n.dir+"/ledger", []byte(n.Environment(role)), 0o600))
		must(t, n.Start(n.ctx(), role))
		must(t, n.Start(n.ctx(), role)) // again
		startsAs(name)
	}
	must(t, os.WriteFile(n.dir+"/ledger", []byte(n.Environment(database.Replica)), 0o600))
	must(t, n.process.launchUntruncated(n.ctx()))
	n.await("it answers", func() bool { return n.check().Up })
	startsAs("MASTER")
	must(t, n.Start(n.ctx(), database.Replica))
	startsAs("SLAVE")
}

func TestAStartDoesNotWaitForAServerThatEnds(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1)
	must(t, n.Start(n.ctx(), database.Primary))
	ending := n.hang() // like a server in its shutdown, it answers nobody
	ctx := n.ctx()
	time.AfterFunc(time.Second, func() { _ = ending.Kill(ctx) })
	if err := n.Start(ctx, database.Primary); ctx.Err() != nil {
		t.Errorf("it waited until its time was up: %v", err)
	}
}

// A start with everything would commit what no client was told of, and cost a new copy.
func TestAFullDiskIsNoReasonToKeepEverything(t *testing.T) {
	tier.Lab(t)
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=4m"); err != nil {
		need.Missing(t, "needs the right to mount: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(disk, syscall.MNT_DETACH) })
	t.Parallel()
	n := newNode(t, "a", 1)
	n.o.Data, n.o.Control = disk, n.dir+"/fails"
	program(n.o.Control, `echo "$*" >>`+n.dir+"/starts; exit 1")
	keepsEverything := func() bool {
		t.Helper()
		if err := n.Start(n.ctx(), database.Replica); err == nil {
			t.Fatal("it has started")
		}
		starts, err := os.ReadFile(n.dir + "/starts")
		must(t, err)
		return strings.Contains(string(starts), "MASTER")
	}
	if err := os.WriteFile(disk+"/full", make([]byte, 5<<20), 0o600); err == nil {
		t.Fatal("the disk isn't full")
	}
	if keepsEverything() {
		t.Error("on a full disk it was started as the primary")
	}
	must(t, os.Remove(disk+"/full"))
	if !keepsEverything() {
		t.Error("with room it was not tried")
	}
}

func TestAnotherServerAtTheSocketIsLeftAlone(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	o := *a.o
	o.Data = a.dir
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	if _, err := s.Setup(a.ctx(), database.Plan{Data: true}); err == nil || !strings.Contains(err.Error(), "database.data") {
		t.Errorf("setup: %v", err)
	}
	if s.Demote(a.ctx(), false) == nil || s.Kill(a.ctx()) == nil || s.Check(a.ctx()).Process == dbstate.ProcessGone {
		t.Error("the server counts as demoted or down")
	}
	if !a.check().Writable {
		t.Error("the other server was demoted")
	}
}
