package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"syscall"

	"github.com/solevip/solevip/test/kit/ports"
	"github.com/solevip/solevip/test/kit/simnet"
)

// Simulated reports whether the lab's network is simulated; see [Options.Simnet].
func (o Options) Simulated() bool { return o.Simnet != "" }

// simulated is the platform that needs no rights. A machine is one process, its daemon.
type simulated struct{ *Lab }

// loopbackOf returns the address of a machine on that platform.
func loopbackOf(node string) netip.Addr {
	n, _ := NodeNamed(node)
	return netip.AddrFrom4([4]byte{127, 0, 0, n.Addr.As4()[3]})
}

func (l simulated) network() simnet.Network { return simnet.Network{Dir: l.Dir} }

func (l simulated) create() (err error) {
	l.port, err = ports.Reserve()
	return err
}

func (l simulated) destroy() (err error) {
	for _, n := range l.Machines() {
		err = errors.Join(err, l.powerOff(n.Name))
	}
	return err
}

// start ties the daemon's life to this process, because no namespace would lead to it later.
func (l simulated) start(node string, cmd *exec.Cmd) error {
	cmd.Dir, cmd.SysProcAttr.Pdeathsig = l.path(node), syscall.SIGKILL
	started := make(chan error)
	l.children.Go(func() {
		runtime.LockOSThread() // Pdeathsig is sent when the starting thread ends
		defer runtime.UnlockOSThread()
		started <- startFirst(cmd)
		cmd.Wait()
	})
	return <-started
}

// processes checks the daemon's working directory, because its process ID may have been reused.
func (l simulated) processes(node string) ([]int, error) {
	text, err := os.ReadFile(l.path(node, "pid"))
	if err != nil {
		return nil, err
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		return nil, err
	}
	home, err := os.Stat(l.path(node))
	if err != nil {
		return nil, err
	}
	cwd, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	if err != nil || !os.SameFile(home, cwd) {
		return nil, nil
	}
	return []int{pid}, nil
}

func (l simulated) powerOff(node string) error {
	if err := killListed(node, func() ([]int, error) { return l.processes(node) }); err != nil {
		return err
	}
	return l.network().RemoveVIP(loopbackOf(node))
}

func (l simulated) setCuts(cuts []Cut) error {
	if slices.ContainsFunc(cuts, func(c Cut) bool { return !c.VRRP }) {
		return errors.New("a simulated network can only drop VRRP")
	}
	return l.network().BlockVRRP(len(cuts) > 0)
}

func (simulated) listenAsBMC(Node) (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") }

// observe reads every machine's interface at the observer's interval, until ctx ends.
func (l simulated) observe(ctx context.Context, o *Observer) {
	machines := l.Machines()
	_ = pollEvery(ctx, o.interval, func() (failed bool) {
		sent := wall()
		o.mu.Lock()
		o.asked = append(o.asked, sent)
		o.mu.Unlock()
		for _, n := range machines {
			up, err := l.network().Answers(n.Addr)
			if err != nil {
				o.fail(fmt.Errorf("interface of %s: %w", n.Name, err))
				return true
			}
			if up {
				o.answered(Answer{Node: n.Name, Sent: sent, Got: wall()})
				o.reachedClient(wall())
			}
		}
		return false
	})
}
