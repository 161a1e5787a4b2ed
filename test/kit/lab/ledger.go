package lab

import (
	"fmt"
	"os/exec"
	"slices"
)

// EtcdURL is where the etcd of [Options.OwnEtcd] listens.
const EtcdURL = "http://10.77.0.13:2379"

// EtcdAvailable says why no lab can have an etcd here, or nil: tests skip with it.
func EtcdAvailable() error {
	for _, tool := range []string{"etcd", "etcdctl"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("needs %s (test/setup.sh unpacks it): %w", tool, err)
		}
	}
	return nil
}

func (o Options) runsEtcd(n Node) bool { return o.OwnEtcd && !n.Member }

// EtcdDir is the data directory of the lab's own etcd.
func (l *Lab) EtcdDir() string { return l.path("arb", "etcd") }

func (l *Lab) etcdCommand() []string {
	return []string{"etcd", "--data-dir", l.EtcdDir(), "--listen-client-urls", EtcdURL, "--advertise-client-urls", EtcdURL,
		"--logger", "zap", "--log-level", "error"}
}

// keepers are the machines that are no members: the arbiters, or the one with etcd.
func (o Options) keepers() []Node {
	return slices.DeleteFunc(o.Machines(), func(n Node) bool { return n.Member })
}

// FromLedger parts members from the arbiters or from etcd; without names, all members. They still
// reach each other, the client and the BMCs.
func (o Options) FromLedger(members ...string) []Cut {
	var cuts []Cut
	for _, n := range o.Machines() {
		if n.Member && (len(members) == 0 || slices.Contains(members, n.Name)) {
			for _, keeper := range o.keepers() {
				cuts = append(cuts, Between(n.Name, keeper.Name)...)
			}
		}
	}
	return cuts
}

// KillLedger kills the arbiters or the lab's own etcd. Their kernels then refuse connections.
func (l *Lab) KillLedger() error { return l.onKeepers(l.Kill) }

// StartLedger starts what [Lab.KillLedger] killed, on the data that it had.
func (l *Lab) StartLedger() error { return l.onKeepers(l.Start) }

func (l *Lab) onKeepers(do func(node string) error) error {
	for _, n := range l.keepers() {
		if err := do(n.Name); err != nil {
			return err
		}
	}
	return nil
}
