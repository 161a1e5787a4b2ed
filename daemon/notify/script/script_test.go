package script

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// program is a shell script; $OUT in its body is the file that read returns.
func program(t *testing.T, name, body string) (p Program, read func() string) {
	t.Helper()
	dir := t.TempDir()
	path, out := filepath.Join(dir, name), filepath.Join(dir, "out")
	if err := os.WriteFile(path, []byte("#!/bin/sh\nOUT="+out+"\n"+body+"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return Program{Path: path}, func() string {
		b, _ := os.ReadFile(out)
		return string(b)
	}
}

var taken = notify.Event{
	Key: "orders/mysql/8/db2.x.1", Kind: notify.RoleChanged, At: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), Cluster: "orders", Node: "db2",
	Group: "mysql", Epoch: 8, Role: notify.Holder, Was: notify.Backup, Holder: "db2", Previous: "db1", Evidence: "released",
	Text: "db2 holds mysql", Instances: []api.Instance{{Name: "VI_1", Priority: 150}, {Name: "VI_2", Priority: 140}},
}

func TestScriptIsToldTheEvent(t *testing.T) {
	p, read := program(t, "n.sh", `{ echo "$# $*"; env | grep ^SOLEVIP_ | sort; } >"$OUT"`)
	p.Args = []string{"--mine"}
	if err := New(p, Options{Timeout: time.Minute}).Deliver(t.Context(), []notify.Event{taken}, 3); err != nil {
		t.Fatal(err)
	}
	want := `2 holder --mine
SOLEVIP_AT=2026-03-01T12:00:00Z
SOLEVIP_CLUSTER=orders
SOLEVIP_CODE=
SOLEVIP_COMMAND=
SOLEVIP_DOWN_MS=
SOLEVIP_EPOCH=8
SOLEVIP_EVENT=role
SOLEVIP_EVIDENCE=released
SOLEVIP_FORK=
SOLEVIP_GROUP=mysql
SOLEVIP_HOLDER=db2
SOLEVIP_KEY=orders/mysql/8/db2.x.1
SOLEVIP_MISSED=3
SOLEVIP_NODE=db2
SOLEVIP_OPERATOR=
SOLEVIP_OUTCOME=
SOLEVIP_PREVIOUS=db1
SOLEVIP_REASON=
SOLEVIP_REMEDY=
SOLEVIP_ROLE=holder
SOLEVIP_RUN_ON=
SOLEVIP_TARGET=
SOLEVIP_TEXT=db2 holds mysql
SOLEVIP_VERDICT=
SOLEVIP_WAS=backup
`
	if got := read(); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestScriptIsToldTheVerdict(t *testing.T) {
	p, read := program(t, "n.sh", `echo "$1|$SOLEVIP_VERDICT|$SOLEVIP_CODE|$SOLEVIP_REMEDY|$SOLEVIP_COMMAND|$SOLEVIP_RUN_ON" >"$OUT"`)
	e := notify.Event{Kind: notify.Down, Verdict: "down", Code: "node-silent", Remedy: "start it", Command: "systemctl start solevip", RunOn: "db1"}
	if err := New(p, Options{Timeout: time.Minute}).Deliver(t.Context(), []notify.Event{e}, 0); err != nil {
		t.Fatal(err)
	}
	if got, want := read(), "down|down|node-silent|start it|systemctl start solevip|db1\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestScriptThatFailsIsNotRunAgain(t *testing.T) {
	p, _ := program(t, "n.sh", "echo disk is full >&2; exit 3")
	err := New(p, Options{Timeout: time.Minute}).Deliver(t.Context(), []notify.Event{taken}, 0)
	if !errors.Is(err, notify.ErrRefused) || !strings.Contains(err.Error(), "exit status 3: disk is full") {
		t.Errorf("got %v", err)
	}
}

func TestScriptThatHangsIsKilledWithItsChildren(t *testing.T) {
	p, read := program(t, "n.sh", `trap "" TERM; sh -c 'echo $$ >'"$OUT"'; exec sleep 1000' & wait`)
	for limit := 500 * time.Millisecond; read() == ""; limit *= 4 { // a busy machine may not start the child in time
		if limit > time.Minute {
			t.Fatal("the child never ran")
		}
		began := time.Now()
		err := New(p, Options{Timeout: limit}).Deliver(t.Context(), []notify.Event{taken}, 0)
		if !errors.Is(err, notify.ErrRefused) || !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > tier.Limit(limit+19*time.Second) {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	}
	child := strings.TrimSpace(read())
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		stat, err := os.ReadFile("/proc/" + child + "/stat")
		if err != nil || strings.Contains(string(stat), ") Z ") {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("its child %s lives on", child)
		}
	}
}

func TestScriptRunsAsItsUser(t *testing.T) {
	need.OtherUsers(t)
	nobody, err := proc.LookUpUser("nobody")
	if err != nil {
		t.Fatal(err)
	}
	p := Program{Path: "/bin/sh", Args: []string{"-c", `echo "I am $(id -un)" >&2; exit 1`}}
	err = (Options{Timeout: time.Minute, User: nobody}).run(t.Context(), p, nil)
	if err == nil || !strings.Contains(err.Error(), "I am nobody") {
		t.Errorf("got %v", err)
	}
}

// What keepalived 2.2.7 gives its scripts: seen with scripts that write their arguments down.
func TestKeepalivedsScriptsRunUnchanged(t *testing.T) {
	rows := []struct {
		name string
		k    KeepalivedOptions
		role notify.Role
		want string
	}{
		{"an instance becomes active", KeepalivedOptions{}, notify.Holder, "master 2 [a b] any 4 [INSTANCE VI_1 MASTER 150]"},
		{"the second of a group's", KeepalivedOptions{Name: "VI_2"}, notify.Holder, "master 2 [a b] any 4 [INSTANCE VI_2 MASTER 140]"},
		{"it becomes a backup", KeepalivedOptions{}, notify.Backup, "backup 0 [] any 4 [INSTANCE VI_1 BACKUP 150]"},
		{"it has a fault", KeepalivedOptions{}, notify.Fault, "fault 0 [] any 4 [INSTANCE VI_1 FAULT 150]"},
		{"it stops", KeepalivedOptions{}, notify.Stopped, "stop 0 [] any 4 [INSTANCE VI_1 STOP 150]"},
		{"a sync group", KeepalivedOptions{Group: true, Name: "G1"}, notify.Holder, "master 2 [a b] any 4 [GROUP G1 MASTER 0]"},
		{"a sync group of the same name", KeepalivedOptions{Group: true}, notify.Stopped, "stop 0 [] any 4 [GROUP mysql STOP 0]"},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			p, read := program(t, "n.sh", `x=$1; shift; printf '%s %s [%s] ' "$x" "$#" "$*" >>"$OUT"`)
			with := func(args ...string) Program { return Program{p.Path, args} }
			row.k.Master, row.k.Backup, row.k.Fault, row.k.Stop = with("master", "a", "b"), with("backup"), with("fault"), with("stop")
			row.k.Any = with("any")
			e := taken
			e.Role, e.Was = row.role, ""
			k := NewKeepalived(row.k, Options{Timeout: time.Minute})
			if !k.Wants(e) {
				t.Fatal("not wanted")
			}
			if err := k.Deliver(t.Context(), []notify.Event{e}, 0); err != nil {
				t.Fatal(err)
			}
			if got := strings.TrimSpace(read()); got != row.want {
				t.Errorf("got %s, want %s", got, row.want)
			}
		})
	}
}

func TestKeepalivedsScriptThatFailsDoesNotKeepTheOtherFromRunning(t *testing.T) {
	bad, _ := program(t, "bad.sh", "exit 1")
	any, read := program(t, "any.sh", `echo "$*" >"$OUT"`)
	k := NewKeepalived(KeepalivedOptions{Master: bad, Any: any}, Options{Timeout: time.Minute})
	err := k.Deliver(t.Context(), []notify.Event{taken}, 0)
	if !errors.Is(err, notify.ErrRefused) || read() != "INSTANCE VI_1 MASTER 150\n" {
		t.Errorf("got %v, and %q", err, read())
	}
}

func TestKeepalivedsScriptsDontHearOfOthersEvents(t *testing.T) {
	k := NewKeepalived(KeepalivedOptions{}, Options{})
	if k.Wants(notify.Event{Kind: notify.Fenced}) || k.Wants(notify.Event{Kind: notify.RoleChanged, Role: notify.Claiming, Was: notify.Backup}) {
		t.Error("wanted")
	}
}
