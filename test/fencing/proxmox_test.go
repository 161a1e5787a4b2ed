package fencing

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

type object = map[string]any

const proxmoxToken = "fence@pve!solevip=s3cret"

// proxmox imitates a host of a cluster with the machine 101, after Qemu, Cluster, Tasks, Backup and
// AccessControl in PVE::API2.
type proxmox struct {
	status, qmp, lock, node              string
	saved, unreachable, noQuorum, single bool
	taskResult                           string
	ha                                   bool // Proxmox's HA manages the machine
	old                                  bool // a release before 8.2
	modify                               bool // the token has Sys.Modify
	tasks                                []activeTask
	jobs                                 []backupJob
	unlockIn                             int // readings of the status until an aborted backup has cleaned up
	stops                                int
}

func (p *proxmox) serve(w http.ResponseWriter, r *http.Request) {
	const task = "UPID:pve:0001:0002:0003:qmstop:101:fence@pve!solevip:"
	reply := func(data any) { _ = json.NewEncoder(w).Encode(object{"data": data}) }
	node := cmp.Or(p.node, "pve1")
	state, settings := object{"status": p.status, "qmpstatus": cmp.Or(p.qmp, p.status)}, object{"name": "db1"}
	state["ha"] = object{"managed": map[bool]int{true: 1}[p.ha]}
	overrule := r.FormValue("overrule-shutdown") == "1"
	if p.lock != "" {
		state["lock"], settings["lock"] = p.lock, p.lock
	}
	if p.saved {
		settings["vmstate"] = "local:101/vm-101-state-suspend.raw"
	}
	switch call := r.Method + " " + strings.NewReplacer("/api2/json", "", "/nodes/"+node, "NODE").Replace(r.URL.Path); {
	case r.Header.Get("Authorization") != "PVEAPIToken="+proxmoxToken:
		w.WriteHeader(http.StatusUnauthorized)
	case call == "GET /cluster/status" && p.single:
		reply([]object{{"type": "node"}})
	case call == "GET /cluster/status":
		reply([]object{{"type": "node"}, {"type": "cluster", "quorate": map[bool]int{false: 1}[p.noQuorum]}})
	case call == "GET /cluster/resources": // with a stale status
		reply([]object{{"id": "qemu/1010", "node": "pve3"}, {"id": "qemu/101", "node": node, "status": "stopped"}})
	case p.unreachable:
		w.WriteHeader(595)
	case call == "GET NODE/qemu/101/status/current":
		reply(state)
		if p.unlockIn--; p.unlockIn == 0 {
			p.lock = ""
		}
	case call == "GET NODE/qemu/101/config":
		reply(settings)
	case overrule && (p.ha || p.old):
		w.WriteHeader(http.StatusBadRequest)
	case call == "POST NODE/qemu/101/status/stop":
		p.stop(overrule)
		reply(task)
	case call == "POST NODE/qemu/101/status/start":
		p.status, p.taskResult = "running", "OK"
		reply(task)
	case call == "GET NODE/tasks/"+task+"/status" && p.taskResult == "":
		reply(object{"status": "running"})
	case call == "GET NODE/tasks/"+task+"/status":
		reply(object{"status": "stopped", "exitstatus": p.taskResult})
	default:
		data, status := p.serveTasks(call, r)
		w.WriteHeader(status)
		reply(data)
	}
}

func (p *proxmox) start(t *testing.T) (etc, *server) {
	dir, host := etc(t.TempDir()), serve(t, (*httptest.Server).StartTLS, p.serve)
	dir.write("proxmox.token", "\ufeff"+proxmoxToken+"\r\n")
	dir.write("proxmox-ca.crt", host.ca())
	return dir, host
}

func TestProxmoxStates(t *testing.T) {
	tier.Lab(t)
	for name, row := range map[string]struct {
		proxmox
		failure string
	}{
		"stopped":                     {proxmox{status: "stopped"}, ""},
		"paused on a single host":     {proxmox{status: "running", qmp: "paused", single: true}, ""},
		"killed during a backup":      {proxmox{status: "stopped", lock: "backup"}, ""},
		"hibernated":                  {proxmox{status: "stopped", lock: "suspended", saved: true}, "hibernated"},
		"hibernated and unlocked":     {proxmox{status: "stopped", saved: true}, "hibernated"},
		"migrating":                   {proxmox{status: "running", lock: "migrate"}, "VM is locked (migrate)"},
		"stopped on the source":       {proxmox{status: "stopped", lock: "migrate"}, "locked (migrate)"},
		"on an unreachable host":      {proxmox{status: "stopped", unreachable: true}, "595"},
		"stopped on an isolated host": {proxmox{status: "stopped", noQuorum: true}, "no quorum"},
		"in an unknown state":         {proxmox{status: "unknown"}, "'unknown'"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, host := row.start(t)
			expectFence(t, dir.hypervisor(t, "proxmox", host.address()), row.failure)
			host.locked(func() {
				if row.failure == "" && row.status != "stopped" {
					t.Error("the machine still runs")
				}
			})
		})
	}
}

func TestProxmoxFindsAMachineThatMoved(t *testing.T) {
	tier.Lab(t)
	cluster := &proxmox{status: "running", node: "pve2"}
	dir, host := cluster.start(t)
	_, isolated := (&proxmox{status: "stopped", noQuorum: true}).start(t)
	broken := serve(t, (*httptest.Server).StartTLS, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	d := dir.hypervisor(t, "proxmox", broken.address()+","+isolated.address()+", "+host.address())
	expectFence(t, d, "")
	host.locked(func() {
		if cluster.status != "stopped" {
			t.Error("the machine still runs")
		}
	})
	expectPowerOn(t, d)
	expectNoGuess(t, d, host)
}

func TestProxmoxNamesMistakes(t *testing.T) {
	tier.Lab(t)
	dir, host := (&proxmox{status: "stopped"}).start(t)
	expectFence(t, dir.hypervisor(t, "proxmox", host.URL), "not as a URL")
	expectFence(t, dir.hypervisor(t, "proxmox", strings.Replace(host.address(), "127.0.0.1", "localhost", 1)), "CERTIFICATE_VERIFY_FAILED")
	d := dir.hypervisor(t, "proxmox", host.address())
	dir.write("proxmox.token", proxmoxToken+"2")
	if r := expectFence(t, d, "401"); r.Causes.First().Code != problem.FenceLoginRefused {
		t.Errorf("a wrong token: %v", r.Causes)
	}
	dir.write("proxmox.token", "\xff\xfe"+strings.Join(strings.Split(proxmoxToken+"\r\n", ""), "\x00")+"\x00")
	expectFence(t, d, "")
	for _, secret := range []string{"s\x003\x00", "s3cr\xe9t"} {
		dir.write("proxmox.token", secret)
		expectFence(t, d, "save it as UTF-8")
		dir.write("vsphere.pass", secret)
		expectFence(t, dir.hypervisor(t, "vsphere", host.address()), "save it as UTF-8")
	}
	dir.write("proxmox.token", "s3cret")
	expectFence(t, d, "USER@REALM!NAME=SECRET")
	dir.write("proxmox.token", proxmoxToken)
	dir.write("proxmox-ca.crt", "")
	expectFence(t, d, "proxmox-ca.crt has no certificate")
}
