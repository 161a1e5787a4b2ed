package db_test

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// pointSocket is where the processes of a machine report their points, in its own directory.
const pointSocket = "points.sock"

// victim names the process that a round kills.
type victim string

const (
	killServer  victim = "server"
	killDaemon  victim = "daemon"
	killCommand victim = "command"
)

// place is a point on the member that had a role when the round began.
type place struct {
	role  soakTarget
	point string
	// pass counts from 1 for a command, whose steps share a point. It is 0 for a daemon, which is
	// interrupted at its first pass.
	pass int
}

func (p place) String() string {
	if p.pass == 0 {
		return fmt.Sprintf("%s:%s", p.role, p.point)
	}
	return fmt.Sprintf("%s:%s:%d", p.role, p.point, p.pass)
}

// visit is a place that a process has reached.
type visit struct {
	place
	serverRuns bool
}

// faults leaves out the server where the procedure has stopped it.
func (v visit) faults() []victim {
	process := killDaemon
	if v.pass > 0 {
		process = killCommand
	}
	if !v.serverRuns {
		return []victim{process}
	}
	return []victim{killServer, process}
}

// trap records the points of one round, and injects its fault once.
type trap struct {
	sweepRound
	roles map[string]soakTarget

	mu       sync.Mutex
	reached  []visit
	passes   map[place]int
	held     map[string]chan struct{} // members that wait at their next point
	disarmed bool
	injected chan struct{} // nil until the fault begins, and closed when it is complete
	err      error
}

func newTrap(s healthyState, r sweepRound) *trap {
	return &trap{
		sweepRound: r, roles: map[string]soakTarget{s.primary: thePrimary, s.standby: theStandby, s.third: theReplica},
		passes: map[place]int{}, held: map[string]chan struct{}{},
	}
}

// hold stops a member at its next point, until the result is called.
func (t *trap) hold(node string) (release func()) {
	released := make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held[node] = released
	return sync.OnceFunc(func() { close(released) })
}

// reach records a point. If the fault is due there, it returns the function that reports its end.
func (t *trap) reach(node, point string, byCommand bool, serverRuns func() bool) (done func(error)) {
	t.mu.Lock()
	held := t.held[node]
	t.mu.Unlock()
	if held != nil {
		<-held
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	v := visit{place{role: t.roles[node], point: point}, serverRuns()}
	if byCommand {
		t.passes[v.place]++
		v.pass = t.passes[v.place]
	}
	if t.disarmed || t.injected != nil {
		return nil
	}
	t.reached = append(t.reached, v)
	if v.place != t.at || !slices.Contains(v.faults(), t.fault) {
		return nil
	}
	t.injected = make(chan struct{})
	return func(err error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.err = err
		close(t.injected)
	}
}

// awaitFault reports whether the fault has begun, and then waits for its end.
func (t *trap) awaitFault() bool {
	t.mu.Lock()
	injected := t.injected
	t.mu.Unlock()
	if injected != nil {
		<-injected
	}
	return injected != nil
}

// failure says why the fault could not be injected.
func (t *trap) failure() error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// disarm returns the places up to the fault. Afterwards all points let their processes pass.
func (t *trap) disarm() (reached []visit, hit bool, err error) {
	t.mu.Lock()
	t.disarmed, reached = true, t.reached
	t.mu.Unlock()
	hit = t.awaitFault()
	return reached, hit, t.failure()
}

// listen serves a machine's points until the test ends.
func (c *cluster) listen(node string) {
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: c.file(node, pointSocket)})
	c.must(err)
	var serving sync.WaitGroup
	c.t.Cleanup(func() { listener.Close(); serving.Wait() })
	serving.Go(func() {
		for conn, err := listener.AcceptUnix(); err == nil; conn, err = listener.AcceptUnix() {
			serving.Go(func() { c.serve(node, conn) })
		}
	})
}

// serve holds a process at its point until it closes the connection.
func (c *cluster) serve(node string, conn *net.UnixConn) {
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	pid, t := peerPID(conn), c.trap.Load()
	args := commandLine(pid)
	if err != nil || len(args) < 2 || t == nil { // the process has ended, or no round has begun
		return
	}
	done := t.reach(node, strings.TrimSpace(line), args[1] != "run", func() bool { return c.serverPID(node) != 0 })
	if done == nil {
		return
	}
	switch t.fault {
	case killServer:
		err = c.killProcess(c.serverPID(node))
		conn.Close()
	case killCommand:
		err = c.killProcess(pid)
	case killDaemon:
		err = errors.Join(c.SignalDaemon(node, syscall.SIGKILL), c.awaitExit(pid))
		time.Sleep(200 * time.Millisecond) // the unit's RestartSec
		err = errors.Join(err, c.Respawn(node), c.awaited("the daemon on "+node+" answers", func() bool {
			return c.databaseStatus(node).Server != nil
		}))
	}
	if d := c.databaseStatus(node); err == nil && (d.Primary == "" || d.DetachedBy != "") && t.fault != killDaemon &&
		c.serverPID(node) == 0 {
		err = c.startUnmanaged(node)
	}
	done(err)
}

func (c *cluster) killProcess(pid int) error {
	if pid <= 0 {
		return errors.New("the process to kill has ended by itself")
	}
	return errors.Join(syscall.Kill(pid, syscall.SIGKILL), c.awaitExit(pid))
}

func (c *cluster) awaitExit(pid int) error {
	return c.awaited(fmt.Sprintf("process %d has ended", pid), func() bool { return len(commandLine(pid)) == 0 })
}

// serverPID returns the first process of a machine's server, or 0. A pid file outlives a crash, so
// the process must also work in that machine's data directory.
func (c *cluster) serverPID(node string) int {
	text, _ := os.ReadFile(c.file(node, c.engine.pidFile()))
	first, _, _ := strings.Cut(string(text), "\n")
	pid, _ := strconv.Atoi(first)
	if !c.worksInData(node, fmt.Sprint("/proc/", pid)) || len(commandLine(pid)) == 0 {
		return 0
	}
	return pid
}

// worksInData takes a process as its directory in /proc.
func (c *cluster) worksInData(node, process string) bool {
	works, err1 := os.Stat(process + "/cwd")
	data, err2 := os.Stat(c.file(node, "data"))
	return err1 == nil && err2 == nil && os.SameFile(works, data)
}

// commandLine is empty for a process that has ended.
func commandLine(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 })
}

// peerPID returns the process at the other end, or 0.
func peerPID(conn *net.UnixConn) (pid int) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
				pid = int(peer.Pid)
			}
		})
	}
	return pid
}
