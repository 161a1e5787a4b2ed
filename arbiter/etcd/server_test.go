package etcd

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/test/kit/arbitertest"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ports"
)

// debianEtcd is the server that Debian 12 has, 3.4.
func debianEtcd(t *testing.T) string {
	t.Helper()
	unpacked, err := filepath.Abs("../../bin/tools/usr/bin/etcd") // as test/setup.sh does
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"etcd", unpacked} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	need.Missing(t, "no etcd on this machine: run test/setup.sh, or apt-get install etcd-server")
	return ""
}

var buildOnce = sync.OnceValues(buildEtcd)

// currentEtcd is the server that the module test/etcd names, built once into the user's cache.
func currentEtcd(t *testing.T) string {
	t.Helper()
	path, err := buildOnce()
	if err != nil {
		need.Missing(t, "a current etcd can't be built here (without its modules, or a way to get them): %v", err)
	}
	return path
}

func buildEtcd() (string, error) {
	dir, err := filepath.Abs("../../test/etcd")
	if err != nil {
		return "", err
	}
	sum, err := os.ReadFile(filepath.Join(dir, "go.sum"))
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(cache, "solevip", fmt.Sprintf("etcd-%.6x", sha256.Sum256(sum)))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	fresh := fmt.Sprintf("%s.%d", path, os.Getpid())
	build := exec.Command("go", "build", "-o", fresh, "go.etcd.io/etcd/server/v3")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-buildvcs=false -trimpath")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return path, os.Rename(fresh, path)
}

// members are three etcd servers, with a wire in front of each for its clients, and one for its peers.
type members struct {
	t       *testing.T
	binary  string
	dir     string
	extra   []string
	scheme  string // of the clients' URLs
	tls     *TLS   // for clients, nil for http
	members []*member
}

// member is one etcd server.
type member struct {
	name         string
	client, peer int // ports
	clients      *arbitertest.Wire
	peers        *arbitertest.Wire
	process      *exec.Cmd
	id           string // of the member, in hex, as its peers know it
}

// startEtcd starts three servers, which are killed when the test ends.
func startEtcd(t *testing.T, binary string) *members {
	t.Helper()
	return startEtcdAt(t, "http", nil, binary)
}

func startEtcdAt(t *testing.T, scheme string, tls *TLS, binary string, extra ...string) *members {
	t.Helper()
	e := &members{t: t, binary: binary, dir: t.TempDir(), extra: extra, scheme: scheme, tls: tls}
	for i := range 3 {
		m := &member{name: fmt.Sprintf("m%d", i), client: ownPort(t), peer: ownPort(t)}
		m.clients = arbitertest.NewWire(t, arbitertest.Local(m.client), nil)
		m.peers = arbitertest.NewWire(t, arbitertest.Local(m.peer), sender)
		e.members = append(e.members, m)
	}
	t.Cleanup(func() {
		for _, m := range e.members {
			e.kill(m)
		}
	})
	for _, m := range e.members {
		e.start(m)
	}
	e.ready()
	return e
}

func ownPort(t *testing.T) int {
	t.Helper()
	port, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return int(port)
}

// sender reads from a peer's first request which member it is of.
func sender(r *bufio.Reader) string {
	for n := 1; n < r.Size(); n = r.Buffered() + 1 {
		if _, err := r.Peek(n); err != nil {
			return ""
		}
		head, _ := r.Peek(r.Buffered())
		if _, after, found := strings.Cut(string(head), "X-Server-From: "); found && strings.Contains(after, "\r\n") {
			id, _, _ := strings.Cut(after, "\r\n")
			return id
		}
		if strings.Contains(string(head), "\r\n\r\n") {
			return ""
		}
	}
	return ""
}

// start begins, or begins again with the same disk.
func (e *members) start(m *member) {
	e.t.Helper()
	var peers []string
	for _, p := range e.members {
		peers = append(peers, p.name+"=http://"+p.peers.Address())
	}
	log, err := os.OpenFile(filepath.Join(e.dir, m.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		e.t.Fatal(err)
	}
	defer log.Close()
	m.process = exec.Command(e.binary, append([]string{
		"--name", m.name, "--data-dir", filepath.Join(e.dir, m.name),
		"--listen-client-urls", e.scheme + "://" + arbitertest.Local(m.client), "--advertise-client-urls", e.scheme + "://" + m.clients.Address(),
		"--listen-peer-urls", "http://" + arbitertest.Local(m.peer), "--initial-advertise-peer-urls", "http://" + m.peers.Address(),
		"--initial-cluster", strings.Join(peers, ","), "--initial-cluster-token", "test",
		"--heartbeat-interval", "50", "--election-timeout", "500", "--snapshot-count", "1000",
		"--unsafe-no-fsync", // the tests kill processes, which loses no written data
	}, e.extra...)...)
	m.process.Stdout, m.process.Stderr = log, log
	// Linux shares CPU time by session, so the servers of parallel tests each get their own.
	m.process.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := m.process.Start(); err != nil {
		e.t.Fatalf("start etcd %s: %v", m.name, err)
	}
}

// kill ends a member's process without a word, also when it is stopped.
func (e *members) kill(m *member) {
	if m.process == nil {
		return
	}
	m.process.Process.Kill()
	m.process.Wait()
	m.process = nil
}

func (e *members) signal(m *member, s syscall.Signal) {
	if err := m.process.Process.Signal(s); err != nil {
		e.t.Errorf("signal %v to %s: %v", s, m.name, err)
	}
}

func (e *members) endpoints() []string {
	var out []string
	for _, m := range e.members {
		out = append(out, e.scheme+"://"+m.clients.Address())
	}
	return out
}

// client asks the members directly, past the wires.
func (e *members) client(of ...*member) *clientv3.Client {
	e.t.Helper()
	if len(of) == 0 {
		of = e.members
	}
	var urls []string
	for _, m := range of {
		urls = append(urls, e.scheme+"://"+arbitertest.Local(m.client))
	}
	again := backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1.6, MaxDelay: 200 * time.Millisecond}
	conf := clientv3.Config{
		Endpoints: urls, Logger: zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{Backoff: again, MinConnectTimeout: time.Second})},
	}
	if e.tls != nil {
		files, err := e.tls.read()
		if err != nil {
			e.t.Fatal(err)
		}
		conf.TLS = files.tlsConfig()
	}
	c, err := clientv3.New(conf)
	if err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { c.Close() })
	return c
}

// plain is a write to whichever member answers first, past the wires: what etcd itself takes on this machine.
func (e *members) plain() func(context.Context) error {
	e.t.Helper()
	var clients []*clientv3.Client
	for _, m := range e.members {
		clients = append(clients, e.client(m))
	}
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		answers := make(chan error, len(clients))
		for _, c := range clients {
			go func() {
				_, err := c.Put(ctx, "plain", "x")
				answers <- err
			}()
		}
		var err error
		for range clients {
			if err = <-answers; err == nil {
				return nil
			}
		}
		return err
	}
}

// lag runs something, and says how long a plain write to any member took at worst meanwhile.
// The writes cover the whole time, so a stall of a server or of this process always counts.
func (e *members) lag(do func()) time.Duration {
	e.t.Helper()
	const every = 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(e.t.Context(), 2*patience)
	defer cancel()
	var done atomic.Bool
	var wg sync.WaitGroup
	worst := make([]time.Duration, len(e.members))
	for i, m := range e.members {
		c, due := e.client(m), time.Now()
		wg.Go(func() {
			for last := false; !last && ctx.Err() == nil; sleep.For(ctx, every) {
				last = done.Load()
				_, _ = c.Put(ctx, "plain", "x") // a write that an election drops has lagged, too
				now := time.Now()
				worst[i], due = max(worst[i], now.Sub(due)), now.Add(every)
			}
		})
	}
	do()
	done.Store(true)
	wg.Wait()
	return slices.Max(worst)
}

// unanswered reports whether a request was lost to an election or to a slow server. It may have
// been carried out.
func unanswered(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || codeOf(err) == codes.DeadlineExceeded || codeOf(err) == codes.Unavailable
}

// put writes a key past the ledgers.
func (e *members) put(key, value string) {
	e.t.Helper()
	c := e.client()
	e.until("written: "+key, func(ctx context.Context) bool {
		_, err := c.Put(ctx, key, value)
		return err == nil
	})
}

// until waits for something that must come about.
func (e *members) until(what string, cond func(ctx context.Context) bool) {
	e.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); sleep.For(e.t.Context(), 20*time.Millisecond) {
		ctx, cancel := context.WithTimeout(e.t.Context(), time.Second)
		ok := cond(ctx)
		cancel()
		if ok {
			return
		}
	}
	for _, m := range e.members {
		b, _ := os.ReadFile(filepath.Join(e.dir, m.name+".log"))
		e.t.Logf("%s: ...%s", m.name, b[max(0, len(b)-1500):])
	}
	e.t.Fatalf("after %v: not yet %s", patience, what)
}

// ready waits until every member answers a linearizable read, and learns their ids.
func (e *members) ready() {
	e.t.Helper()
	for _, m := range e.members {
		c := e.client(m)
		e.until(m.name+" to answer", func(ctx context.Context) bool {
			got, err := c.Get(ctx, "x")
			if err == nil {
				m.id = fmt.Sprintf("%x", got.Header.MemberId)
			}
			return err == nil
		})
	}
}

// leader is the leading member, once there is one that runs.
func (e *members) leader() *member {
	e.t.Helper()
	var found *member
	e.until("a leader", func(ctx context.Context) bool {
		for _, m := range e.members {
			if m.process == nil {
				continue
			}
			got, err := e.client(m).Status(ctx, e.scheme+"://"+arbitertest.Local(m.client))
			if err != nil {
				continue
			}
			for _, l := range e.members {
				if l.process != nil && got.Leader != 0 && l.id == fmt.Sprintf("%x", got.Leader) {
					found = l
					return true
				}
			}
		}
		return false
	})
	return found
}

// isolate cuts a member off from the others: nothing arrives, nobody is told.
func (e *members) isolate(m *member) {
	for _, o := range e.members {
		if o == m {
			o.peers.Stall()
		} else {
			o.peers.Stall(m.id)
		}
	}
}

func (e *members) heal() {
	for _, m := range e.members {
		m.peers.Heal()
		m.clients.Heal()
	}
}
