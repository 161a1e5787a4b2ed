package fencing

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// activeTask has an id only if it is for one guest.
type activeTask struct {
	kind, id string
	log      []string
	aborted  bool
}

func (a activeTask) upid(i int) string {
	return "UPID:pve1:000" + strconv.Itoa(i) + ":0002:0003:" + a.kind + ":" + a.id + ":root@pam:"
}

type backupJob struct {
	id      string
	enabled int
	guests  []int
}

// stop waits behind a Shutdown task, which has the machine's configuration file locked. Under HA it
// only queues a request.
func (p *proxmox) stop(overrule bool) {
	p.stops++
	i := slices.IndexFunc(p.tasks, func(a activeTask) bool { return a.kind == "qmshutdown" && a.id == "101" })
	if i >= 0 && overrule && p.modify {
		p.tasks[i].aborted = true
	}
	switch {
	case p.lock != "" && p.ha:
		p.taskResult = "OK"
	case p.lock != "":
		p.taskResult = "VM is locked (" + p.lock + ")"
	case i >= 0 && !p.tasks[i].aborted && !p.ha:
		p.taskResult = ""
	default:
		p.status, p.qmp, p.taskResult = "stopped", "", "OK"
	}
}

func (p *proxmox) serveTasks(call string, r *http.Request) (data any, status int) {
	rows := []object{}
	for i, a := range p.tasks {
		switch call {
		case "GET NODE/tasks":
			if r.FormValue("source") == "active" && r.FormValue("typefilter") == a.kind && !a.aborted {
				rows = append(rows, object{"upid": a.upid(i), "type": a.kind, "id": a.id})
			}
		case "GET NODE/tasks/" + a.upid(i) + "/log":
			limit, err := strconv.Atoi(r.FormValue("limit"))
			if err != nil {
				limit = 50
			}
			for _, line := range a.log[:min(limit, len(a.log))] {
				rows = append(rows, object{"t": line})
			}
			return rows, http.StatusOK
		case "DELETE NODE/tasks/" + a.upid(i):
			if !p.modify {
				return nil, http.StatusForbidden
			}
			p.tasks[i].aborted, p.unlockIn = true, 2
			return nil, http.StatusOK
		}
	}
	for _, job := range p.jobs {
		switch call {
		case "GET /cluster/backup":
			rows = append(rows, object{"id": job.id, "enabled": job.enabled, "schedule": "21:00"})
		case "GET /cluster/backup/" + job.id + "/included_volumes":
			for _, id := range job.guests {
				rows = append(rows, object{"id": id})
			}
			return object{"children": rows}, http.StatusOK
		}
	}
	switch call {
	case "GET NODE/tasks", "GET /cluster/backup":
		return rows, http.StatusOK
	case "GET /access/permissions":
		granted := object{"Sys.Audit": 1}
		if p.modify {
			granted["Sys.Modify"] = 0 // the number says whether it propagates
		}
		return object{r.FormValue("path"): granted}, http.StatusOK
	}
	return nil, http.StatusInternalServerError
}

// nightly returns a task for this machine alone that waits for its turn, and a job that is copying it.
func nightly() []activeTask {
	log := slices.Concat([]string{"INFO: Starting Backup of VM 100 (qemu)"}, slices.Repeat([]string{"INFO: 1%"}, 100),
		[]string{"INFO: Finished Backup of VM 100 (00:01:00)", "INFO: Starting Backup of VM 101 (qemu)", "INFO: 1%"})
	return []activeTask{
		{kind: "vzdump", id: "101", log: []string{"INFO: trying to get global lock - waiting..."}},
		{kind: "vzdump", log: log},
	}
}

// testDevice does what fence test does.
func testDevice(t *testing.T, d fence.Device) (h fence.Health, warning string) {
	plan := must(fence.NewPlan([]fence.Level{{d}}, fence.Budgets{Call: time.Minute}))
	if h = fence.Check(t.Context(), plan, fence.Shot{Test: true})[0]; h.Power != fence.PowerOn {
		t.Errorf("the check: %+v", h)
	}
	return h, fence.Warning(t.Context(), plan, h)
}

func TestProxmoxLocks(t *testing.T) {
	tier.Lab(t)
	abort := []string{"--abort-backup"}
	others := []activeTask{{kind: "vzdump", log: []string{
		"INFO: Starting Backup of VM 101 (qemu)", "ERROR: Backup of VM 101 failed - VM is locked (backup)",
		"INFO: Starting Backup of VM 1010 (qemu)",
	}}}
	for name, row := range map[string]struct {
		proxmox
		options []string
		lock    string
	}{
		"backup":                {proxmox{lock: "backup", modify: true, tasks: nightly()}, nil, "locked (backup)"},
		"backup under HA":       {proxmox{lock: "backup", ha: true, tasks: nightly()}, nil, "locked (backup)"},
		"without the privilege": {proxmox{lock: "backup", tasks: nightly()}, abort, "needs Sys.Modify on /nodes/pve1"},
		"stale lock":            {proxmox{lock: "backup", modify: true, tasks: others}, abort, "qm unlock 101"},
		"snapshot":              {proxmox{lock: "snapshot", modify: true, tasks: nightly()}, abort, "locked (snapshot)"},
	} {
		t.Run(name, func(t *testing.T) {
			row.status = "running"
			dir, host := row.start(t)
			d := dir.hypervisor(t, "proxmox", host.address(), row.options...)
			h, _ := testDevice(t, d)
			cause := expectFence(t, d, row.lock).Causes.First()
			if !strings.Contains(h.Locked, row.lock) || cause.Code != problem.FenceLocked || !strings.Contains(cause.What, row.lock) {
				t.Errorf("the check found %q, and the fence %+v", h.Locked, cause)
			}
			host.locked(func() {
				if row.stops > 0 || slices.ContainsFunc(row.tasks, func(a activeTask) bool { return a.aborted }) {
					t.Errorf("%d stops; tasks %+v", row.stops, row.tasks)
				}
				row.proxmox.lock = ""
			})
			if h, _ := testDevice(t, d); h.Locked != "" {
				t.Errorf("afterwards: %q", h.Locked)
			}
			expectFence(t, d, "")
		})
	}
}

func TestProxmoxAbortsTheRightBackup(t *testing.T) {
	tier.Lab(t)
	p := &proxmox{status: "running", lock: "backup", modify: true, tasks: nightly(), jobs: []backupJob{{"all", 1, []int{101}}}}
	dir, host := p.start(t)
	d := dir.hypervisor(t, "proxmox", host.address(), "--abort-backup")
	if h, warning := testDevice(t, d); h.Locked != "" || warning != "" {
		t.Errorf("a gap is reported: %q, %q", h.Locked, warning)
	}
	host.locked(func() {
		if p.tasks[1].aborted {
			t.Error("a check has aborted the backup")
		}
	})
	expectFence(t, d, "")
	host.locked(func() {
		if p.tasks[0].aborted || !p.tasks[1].aborted || p.stops != 1 {
			t.Errorf("%d stops; aborted: %v, %v", p.stops, p.tasks[0].aborted, p.tasks[1].aborted)
		}
	})
}

func TestProxmoxWarnsOfBackupJobs(t *testing.T) {
	tier.Lab(t)
	p := &proxmox{status: "running", jobs: []backupJob{{"disabled", 0, []int{101}}, {"others", 1, []int{1010}}}}
	dir, host := p.start(t)
	expect := func(want string, options ...string) {
		t.Helper()
		_, got := testDevice(t, dir.hypervisor(t, "proxmox", host.address(), options...))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("the warning is %q, want %q", got, want)
		}
	}
	expect("")
	host.locked(func() { p.jobs = append(p.jobs, backupJob{"nightly", 1, []int{100, 101}}) })
	expect("the backup job nightly (21:00) copies it")
	expect("Sys.Modify on /nodes/pve1", "--abort-backup")
}

func TestProxmoxOverrulesAShutdown(t *testing.T) {
	tier.Lab(t)
	for name, row := range map[string]struct {
		proxmox
		failure string
	}{
		"with the privilege": {proxmox{modify: true}, ""},
		"under HA":           {proxmox{modify: true, ha: true}, ""},
		"without it":         {proxmox{}, "Shutdown task delays the stop; ending it needs Sys.Modify"},
		"on an old release":  {proxmox{old: true}, "Shutdown task delays the stop"},
	} {
		t.Run(name, func(t *testing.T) {
			row.status, row.tasks = "running", []activeTask{{kind: "qmshutdown", id: "101"}}
			dir, host := row.start(t)
			expectFence(t, dir.hypervisor(t, "proxmox", host.address()), row.failure)
		})
	}
}
