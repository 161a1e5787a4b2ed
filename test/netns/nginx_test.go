package netns_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nstest"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	dualMasterDelay = 8 * time.Second

	// dualMaster is the keepalived.conf of the tutorials. Each router is preferred for one instance,
	// and waits before it takes that one back.
	dualMaster = `global_defs {
    router_id %s
    script_user root
    enable_script_security
}

vrrp_script chk_nginx {
    script "/usr/bin/killall -0 nginx"
    interval 1
    weight -20
    fall 2
    rise 2
}
`
	dualMasterInstance = `
vrrp_instance VI_%d {
    state BACKUP
    interface eth0
    virtual_router_id 5%[1]d
    %s
    advert_int 1
    authentication {
        auth_type PASS
        auth_pass 1111
    }
    virtual_ipaddress {
        10.99.0.10%[1]d/24
    }
    track_script {
        chk_nginx
    }
    notify /etc/keepalived/notify.sh
}
`
	dualMasterNotify = "#!/bin/sh\necho \"$(hostname) $*\" >>/var/log/notify.log\n"
)

var dualMasterVIPs = []netip.Addr{netip.MustParseAddr("10.99.0.101"), netip.MustParseAddr("10.99.0.102")}

// webStep is one event of the story, and its outcome.
type webStep struct {
	name string
	do   func()
	// servers answer at the two VIPs. It is "" if both routers have them, so that either may answer.
	servers string
	// notBefore and within bound the time until they do. Zero is no bound.
	notBefore, within time.Duration
	lasts             time.Duration // for how long nothing else may happen, if more than usual
	// calls are the notify script's new calls, in order for each node and instance.
	calls []string
	// racy means that a race decides the earlier calls, so only each instance's last one counts.
	racy      bool
	twoAnswer bool // two routers answer one ARP request
	fenced    string
}

// TestDualMasterNginx plays one story with a keepalived pair, and with the fenced cluster that
// import makes of the same files. Clients and notify scripts see the same, except that only
// keepalived has two holders during a cut.
func TestDualMasterNginx(t *testing.T) {
	tier.Lab(t)
	playDualMaster(t, false)
}

// If both routers have the delay, the move away from a failed nginx waits too.
func TestDualMasterNginxWithTwoDelays(t *testing.T) {
	tier.Long(t)
	playDualMaster(t, true)
}

func playDualMaster(t *testing.T, bothWait bool) {
	t.Parallel()
	need.Available(t, lab.Available(lab.Solevip))
	for _, program := range []string{"keepalived", "solevip"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			p := newDualMaster(t, program, bothWait)
			for _, step := range append(p.routine(bothWait), p.cuts()...) {
				p.play(step)
			}
		})
	}
}

// routine is the part of the story in which both programs do the same.
func (p *dualMasterPair) routine(bothWait bool) []webStep {
	const delay = dualMasterDelay
	failure := webStep{
		name: "nginx stops on lb1", do: func() { p.run("lb1", "nginx -s stop") }, servers: "lb2 lb2", within: delay,
		calls: []string{"lb1 INSTANCE VI_1 BACKUP 80", "lb2 INSTANCE VI_1 MASTER 90"},
	}
	if bothWait {
		failure.notBefore, failure.within = delay, 2*delay
	}
	return []webStep{
		{
			name: "both start", do: func() { p.start(p.nodes...) }, servers: "lb1 lb2", racy: true,
			calls: []string{
				"lb1 INSTANCE VI_1 MASTER 100", "lb1 INSTANCE VI_2 BACKUP 90",
				"lb2 INSTANCE VI_1 BACKUP 90", "lb2 INSTANCE VI_2 MASTER 100",
			},
		},
		failure,
		{
			name: "nginx starts again", do: func() { p.run("lb1", "nginx") }, servers: "lb1 lb2", notBefore: delay, within: 2 * delay,
			calls: []string{"lb1 INSTANCE VI_1 MASTER 100", "lb2 INSTANCE VI_1 BACKUP 90"},
		},
		{
			name: "lb1 shuts down", do: func() { p.run("lb1", "kill 1") }, servers: "lb2 lb2", within: 2 * time.Second,
			calls: []string{"lb1 INSTANCE VI_1 STOP 100", "lb1 INSTANCE VI_2 STOP 90", "lb2 INSTANCE VI_1 MASTER 90"},
		},
		{
			name: "lb1 boots", do: func() { p.start("lb1") }, servers: "lb1 lb2", notBefore: delay, within: 2 * delay,
			calls: []string{
				"lb1 INSTANCE VI_1 BACKUP 100", "lb1 INSTANCE VI_1 MASTER 100", "lb1 INSTANCE VI_2 BACKUP 90",
				"lb2 INSTANCE VI_1 BACKUP 90",
			},
		},
	}
}

// cuts is the part in which they differ. The client reaches both routers all the time.
func (p *dualMasterPair) cuts() []webStep {
	between := func() { p.cut("lb2") }
	if !p.protected {
		return []webStep{{
			name: "a cut between the routers", do: between, twoAnswer: true,
			calls: []string{"lb1 INSTANCE VI_2 MASTER 90", "lb2 INSTANCE VI_1 MASTER 90"},
		}}
	}
	steps := []webStep{
		{name: "a cut between the routers", do: between, servers: "lb1 lb2", lasts: 10 * time.Second},
		{
			name: "lb1 loses the arbiter too", do: func() { p.cut("lb2", "arb") }, servers: "lb2 lb2", fenced: "lb1", racy: true,
			calls: []string{"lb1 INSTANCE VI_1 BACKUP 100", "lb1 INSTANCE VI_2 BACKUP 90", "lb2 INSTANCE VI_1 MASTER 90"},
		},
	}
	if tier.Exhaustive() { // This is the third return, which backs off for half a minute.
		steps = append(steps, webStep{
			name: "the cut ends", do: func() { p.cut() }, servers: "lb1 lb2", notBefore: dualMasterDelay, fenced: "lb1",
			calls: []string{"lb1 INSTANCE VI_1 MASTER 100", "lb2 INSTANCE VI_1 BACKUP 90"},
		})
	}
	return steps
}

type dualMasterPair struct {
	*webFarm
	protected bool
	nodes     []string
	arp       func() (answered, twice int)
	earlier   map[string]int // how many of each node's notify calls the earlier steps made
}

func newDualMaster(t *testing.T, program string, bothWait bool) *dualMasterPair {
	f := newWebFarm(t)
	for i, node := range webNodes[:2] {
		conf := fmt.Sprintf(dualMaster, node)
		for instance := range 2 {
			role := "priority 90"
			if instance == i {
				role = "priority 100"
			}
			if instance == i || bothWait {
				role += fmt.Sprint("\n    preempt_delay ", dualMasterDelay.Seconds())
			}
			conf += fmt.Sprintf(dualMasterInstance, instance+1, role)
		}
		f.write(node+"/etc/keepalived/keepalived.conf", conf)
		f.write(node+"/etc/keepalived/notify.sh", dualMasterNotify)
	}
	p := &dualMasterPair{webFarm: f, nodes: webNodes[:2], arp: f.watchARP(dualMasterVIPs), earlier: map[string]int{}}
	if f.daemon = "keepalived --dont-fork --log-console --no-syslog"; program == "keepalived" {
		return p
	}
	nstest.Run(t, fmt.Sprintf(`cd %s
		%s import lb1/etc/keepalived/keepalived.conf lb2/etc/keepalived/keepalived.conf --cluster web \
			--members lb1=10.99.0.5,lb2=10.99.0.6 --arbiters arb=10.99.0.7 --redfish lb1=10.99.0.1,lb2=10.99.0.1 \
			--redfish-system {node} --redfish-user fence --redfish-password-file bmc.pass --redfish-fingerprint %s \
			--ttl 3s
		for node in lb1 lb2 arb; do cp -aLT web/$node $node/etc/solevip; done`, f.dir, solevip, f.bmc.Fingerprint()))
	p.protected, p.nodes, f.daemon = true, webNodes, solevip+" run"
	return p
}

// play waits until a step's outcome has lasted for a while, and then judges how it came about.
func (p *dualMasterPair) play(step webStep) {
	p.t.Helper()
	began := time.Now()
	step.do()
	var (
		servers string
		seen    []string      // what the client saw, and when
		moved   time.Duration // when it first saw the expected servers
		total   map[string]int
	)
	for unsettled := began; time.Since(unsettled) < cmp.Or(step.lasts, 2*time.Second); time.Sleep(50 * time.Millisecond) {
		if now := p.get(dualMasterVIPs[0]) + " " + p.get(dualMasterVIPs[1]); now != servers {
			servers, seen = now, append(seen, fmt.Sprintf("%.1fs %s", time.Since(began).Seconds(), now))
		}
		if moved == 0 && servers == step.servers {
			moved = time.Since(began)
		}
		var calls []string
		calls, total = p.calls(step.racy)
		if step.servers != "" && servers != step.servers || !slices.Equal(calls, step.calls) || p.poweredOff() != step.fenced {
			if unsettled = time.Now(); time.Since(began) > patience {
				p.t.Fatalf("%s: the client saw %q, want %q\nnotify calls %q, want %q\nfenced %q, want %q",
					step.name, seen, step.servers, calls, step.calls, p.poweredOff(), step.fenced)
			}
		}
	}
	p.earlier = total
	p.t.Logf("%s: %s", step.name, strings.Join(seen, ", "))
	if moved < step.notBefore || step.within > 0 && moved > tier.Limit(step.within) {
		p.t.Errorf("%s: the VIP moved after %v, want %v to %v", step.name, moved, step.notBefore, step.within)
	}
	// keepalived may have two holders for a moment whenever it preempts.
	if answered, twice := p.arp(); answered == 0 || step.twoAnswer && twice == 0 || p.protected && twice > 0 {
		p.t.Errorf("%s: both routers answered %d of %d ARP requests", step.name, twice, answered)
	}
}

// calls returns this step's notify calls by node and instance, and how many each node has made in all.
func (p *dualMasterPair) calls(lastOnly bool) (calls []string, total map[string]int) {
	total = map[string]int{}
	for _, node := range webNodes[:2] {
		all := strings.FieldsFunc(p.read(node+"/var/notify.log"), func(r rune) bool { return r == '\n' })
		total[node] = len(all)
		for _, instance := range []string{" VI_1 ", " VI_2 "} {
			own := slices.DeleteFunc(slices.Clone(all[p.earlier[node]:]), func(c string) bool { return !strings.Contains(c, instance) })
			if lastOnly && len(own) > 1 {
				own = own[len(own)-1:]
			}
			calls = append(calls, own...)
		}
	}
	return calls, total
}
