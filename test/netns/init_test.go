package netns_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/test/kit/redfishbmc"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	rackAddress = "10.98.0.1:443"
	rackHeader  = "X-Key: " + redfishbmc.Password

	rackScript = `#!/bin/sh
pdu() { curl -fksS -H @/etc/solevip/pdu.headers "$@"; }
url=https://` + rackAddress + `/outlet/$1
[ "$2" = status ] || { pdu -d "{\"state\": \"$2\"}" "$url-a" && pdu -d "{\"state\": \"$2\"}" "$url-b"; exit; }
case $(pdu "$url-a" "$url-b") in *off*off*) exit 2 ;; *on*) exit 0 ;; *) exit 1 ;; esac
`

	// rackBoot runs in a machine's new namespaces. The node's folder becomes its /etc/solevip.
	rackBoot = `node=$1 host=$2
hostname $node
nsenter --net=$RACK ip link add link wire name eth0 address 02:00:00:00:00:0$host netns $$ type macvlan mode bridge
ip address add 10.98.0.$host/24 dev eth0
ip link set lo up
until ip link set eth0 up; do sleep 0.1; done # the kernel may still be removing the previous boot's link
mkdir -p $node/etc
cp -aLT orders/$node $node/etc/solevip
mount -t overlay -o lowerdir=$node/etc:/etc overlay /etc
cat /proc/sys/kernel/random/uuid >$node/boot_id
mount --bind $node/boot_id /proc/sys/kernel/random/boot_id
rm -rf $node/run
exec $0 run --state-dir $PWD/$node/state --run-dir $PWD/$node/run`
)

// TestFilesOfInitFence runs daemons from the unedited files of solevip init. The holder hangs, and
// its peer must cut its power, take over, and power it on again.
func TestFilesOfInitFence(t *testing.T) {
	tier.Lab(t)
	need.Available(t, lab.Available(lab.Solevip))
	const (
		redfish = ` --redfish-system {node} --redfish-user fence --redfish-password-file bmc.pass --redfish-fingerprint $PIN`
		outlets = `db1=$PDU/db1-a,db1=$PDU/db1-b,db2=$PDU/db2-a,db2=$PDU/db2-b`
	)
	for name, flags := range map[string]string{
		"redfish": `--redfish db1=10.98.0.1,db2=10.98.0.1` + redfish,
		"script":  `--script pdu.sh --script-args {node} --script-files pdu.headers`,
		"agent": `--agent fence_redfish --agent-ip 10.98.0.1 --agent-user fence --agent-password-file bmc.pass \
			--agent-options ssl_insecure=1,systems_uri=/redfish/v1/Systems/{node}`,
		"webhook for two supplies after a dead BMC": `--redfish db1=10.98.0.1:444,db2=10.98.0.1:444` + redfish + ` \
			--webhook ` + outlets + ` --webhook-body '{"state": "{action}"}' --webhook-status ` + outlets + ` \
			--webhook-status-off 'state = off' --webhook-headers-file pdu.headers --webhook-ca pdu.crt --webhook-server-name example.com`,
	} {
		t.Run(name, func(t *testing.T) {
			need.Programs(t, "curl", "nsenter", "unshare", "fence_redfish")
			t.Parallel()
			if name != "script" { // one is enough to show the default, which is longer on a virtual host
				flags += " --ttl 3s"
			}
			r := newRack(t)
			t.Log(nstest.Run(t, fmt.Sprintf(`cd %s; PIN=%s PDU=https://%s/outlet
				%s init --cluster orders --members db1=10.98.0.5,db2=10.98.0.6 --arbiters arb=10.98.0.7 \
				--group web --vip 10.98.0.100/24 --interface eth0 %s`, r.dir, r.bmc.Fingerprint(), rackAddress, solevip, flags)))
			r.locked(r.applyPower)

			holder, epoch := r.awaitPair(0)
			r.locked(func() {
				r.events = nil
				nstest.Check(t, r.running[holder].Process.Signal(syscall.SIGSTOP))
			})
			next, _ := r.awaitPair(epoch)
			r.locked(func() {
				if got, want := strings.Join(r.events, ", "), holder+" off, "+holder+" on"; got != want || next == holder {
					t.Errorf("%s holds the group after %q; want the other member after %q", next, got, want)
				}
			})
		})
	}
}

// rack is three machines with a Redfish BMC, and a PDU with two outlets for each.
type rack struct {
	t            *testing.T
	dir, network string
	bmc          *redfishbmc.BMC

	mu      sync.Mutex
	off     map[string]bool // by outlet
	running map[string]*exec.Cmd
	events  []string
	closed  bool
}

func newRack(t *testing.T) *rack {
	nstest.Enter(t)
	nstest.Run(t, "ip link add link wire name devices up type macvlan mode bridge; ip address add 10.98.0.1/24 dev devices; echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
	r := &rack{
		t: t, dir: nstest.Must(os.MkdirTemp("", "rack")), network: fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), syscall.Gettid()),
		off: map[string]bool{}, running: map[string]*exec.Cmd{},
		bmc: redfishbmc.New(t, map[string]*redfishbmc.Machine{"db1": {Power: "On"}, "db2": {Power: "On"}, "arb": {Power: "On"}}),
	}
	for name, text := range map[string]string{"bmc.pass": redfishbmc.Password, "pdu.headers": rackHeader, "pdu.crt": string(r.bmc.CA()), "pdu.sh": rackScript} {
		nstest.Check(t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o644))
	}
	server := &http.Server{Handler: r}
	go server.Serve(nstest.Must(tls.Listen("tcp", rackAddress, r.bmc.TLS)))
	t.Cleanup(func() {
		server.Close()
		r.locked(func() { r.closed = true; r.applyPower() })
		if log, _ := os.ReadFile(filepath.Join(r.dir, "log")); t.Failed() {
			t.Logf("%s", log)
		}
		os.RemoveAll(r.dir)
	})
	return r
}

func (r *rack) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

func (r *rack) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.applyPower()
	var order struct{ State string }
	switch outlet, isPDU := strings.CutPrefix(req.URL.Path, "/outlet/"); {
	case !isPDU:
		r.bmc.Config.Handler.ServeHTTP(w, req)
	case req.Header.Get("X-Key") != redfishbmc.Password:
		w.WriteHeader(http.StatusUnauthorized)
	case json.NewDecoder(req.Body).Decode(&order) == nil:
		r.off[outlet] = order.State == "off"
	case r.off[outlet]:
		fmt.Fprint(w, `{"state": "off"}`)
	default:
		fmt.Fprint(w, `{"state": "on"}`)
	}
}

// applyPower boots the machines that have power, and kills the others.
func (r *rack) applyPower() {
	for i, node := range []string{"db1", "db2", "arb"} {
		powered := !r.closed && r.bmc.Power(node) == "On" && !(r.off[node+"-a"] && r.off[node+"-b"])
		switch machine := r.running[node]; {
		case powered && machine == nil:
			machine = exec.Command("unshare", "--net", "--mount", "--uts", "sh", "-ec", "exec >>log 2>&1\n"+rackBoot, solevip, node, fmt.Sprint(5+i))
			machine.Dir, machine.Env = r.dir, append(os.Environ(), "RACK="+r.network)
			if err := machine.Start(); err != nil {
				r.t.Error(err)
				return
			}
			r.running[node], r.events = machine, append(r.events, node+" on")
		case !powered && machine != nil:
			_ = machine.Process.Kill() // it may have ended by itself
			_ = machine.Wait()
			r.running[node], r.events = nil, append(r.events, node+" off")
		}
	}
}

// awaitPair waits until the group is up in a later epoch, and could fail over.
func (r *rack) awaitPair(after uint64) (holder string, epoch uint64) {
	var out []byte
	for range 240 {
		time.Sleep(500 * time.Millisecond)
		var status api.Status
		var err error
		out, err = exec.Command(solevip, "status", "--require-failover", "-o", "json", "--run-dir", filepath.Join(r.dir, "arb/run")).Output()
		if err == nil && json.Unmarshal(out, &status) == nil && status.Groups[0].Epoch > after {
			return status.Groups[0].Holder, status.Groups[0].Epoch
		}
	}
	r.t.Fatalf("no pair after epoch %d:\n%s", after, out)
	return "", 0
}
