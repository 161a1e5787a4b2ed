package db_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// Machines that are no members. Each has room for one server.
var backupHost, replicaHost, toolHost = lab.RealServers[0].Name, lab.RealServers[1].Name, lab.RealServers[2].Name

// nameMachines writes the hosts file that the members' servers start with.
func (b *bed) nameMachines() {
	b.t.Helper()
	hosts := "127.0.0.1 localhost\n10.77.0.100 client\n"
	for _, n := range slices.Concat(b.Machines(), lab.RealServers) {
		hosts += fmt.Sprintf("%s %s.shop.test\n", n.Addr, n.Name)
	}
	for _, node := range b.servers {
		b.must(os.WriteFile(b.file(node, "hosts"), []byte(hosts), 0o644))
	}
}

// snapshot copies all of a machine's own files as of one instant, as a volume manager does.
func (b *bed) snapshot(node, to string) {
	b.t.Helper()
	b.must(os.MkdirAll(filepath.Dir(to), 0o755))
	b.signalServer(node, syscall.SIGSTOP)
	defer b.signalServer(node, syscall.SIGCONT)
	b.await("a snapshot of "+node, func() bool { // the daemon may rename a file meanwhile
		return os.RemoveAll(to) == nil && exec.Command("cp", "-a", b.file(node), to).Run() == nil
	})
	// These name the processes of the original, which all machines of a lab can see.
	for _, name := range []string{b.engine.pidFile(), b.engine.socket(), b.engine.socket() + ".lock"} {
		b.must(os.RemoveAll(filepath.Join(to, name)))
	}
}

// startCopy starts the server of a machine that got a snapshot, and returns how to end it.
func (b *bed) startCopy(host string, statements []string) (end func()) {
	b.t.Helper()
	_, err := b.RunOn(b.t.Context(), host, private+"/server", "start")
	b.must(err)
	b.must(b.up(host))
	b.insist(host, statements)
	return func() { b.signalServer(host, syscall.SIGKILL) }
}

// startBackup starts a backup of the standby on another machine, with the standby's accounts and ids.
func (b *bed) startBackup(_, standby string) (end func()) {
	b.t.Helper()
	b.snapshot(standby, b.file(backupHost))
	return b.startCopy(backupHost, b.engine.say(resumeCopy))
}

// startAnswering starts a further replica that acknowledges commits, though it is no member.
func (b *bed) startAnswering(primary, standby string) (end func()) {
	b.t.Helper()
	follow := b.engine.followAndAnswer(b, primary)
	b.snapshot(standby, b.file(replicaHost))
	b.must(os.RemoveAll(b.file(replicaHost, "data", "auto.cnf"))) // MySQL's UUID
	defer b.freeConnections()()
	end = b.startCopy(replicaHost, follow)
	if b.production != nil { // a full server would put off its first login until the standby is cut off
		time.Sleep(2 * heartbeat)
	}
	return end
}

// logReader is a backup tool that reads the writer's log.
type logReader struct {
	b    *bed
	host string
	dir  string
	end  func()
}

// startReader starts a tool that reads the primary's log, and returns once it receives.
func (b *bed) startReader(host, primary string) logReader {
	b.t.Helper()
	b.must(os.MkdirAll(b.file(host), 0o755))
	dir, err := os.MkdirTemp(b.Dir, "reader")
	b.must(err)
	ctx, cancel := context.WithCancel(b.t.Context())
	argv, done := b.engine.readLog(b, primary, dir), make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			tool := b.On(ctx, host, argv...)
			tool.Stderr = b.t.Output()
			_ = tool.Run() // it only ends by a fault, by the test, or because a crowded server refused it
			if b.production == nil || sizeOf(dir) > 0 {
				return
			}
			time.Sleep(greedyMoment)
		}
	}()
	r := logReader{b: b, host: host, dir: dir, end: func() { cancel(); <-done }}
	b.t.Cleanup(r.end)
	r.receives()
	return r
}

// receives waits until the tool writes to a file.
func (r logReader) receives() {
	r.b.t.Helper()
	from := time.Now()
	r.b.await("the reader on "+r.host+" receives the log", func() bool {
		files, _ := os.ReadDir(r.dir)
		return slices.ContainsFunc(files, func(f os.DirEntry) bool {
			info, err := f.Info()
			return err == nil && info.ModTime().After(from)
		})
	})
}

// readersChangeNothing attaches backup tools, one of them on the standby's own machine. The standby
// keeps its role, and gets it back after its replication was restarted.
func readersChangeNothing(b *bed, primary, standby string) {
	readers := []logReader{b.startReader(toolHost, primary), b.startReader(toolHost, primary), b.startReader(standby, primary)}
	b.keepsStandby(primary, standby, b.often(2, 8), "with readers of the log")
	b.insist(standby, b.engine.say(bounceCopy))
	b.awaitStandbyAgain(primary)
	for _, r := range readers {
		r.receives()
		r.end()
	}
}

// awaitStandbyAgain waits until a status that is newer than the last change says that the standby may
// take over.
func (b *bed) awaitStandbyAgain(primary string) {
	b.t.Helper()
	b.heartbeats(primary, 2)
	b.must(b.by.paired(b))
}

// neverStandsIn has a foreign replica offer acknowledgements, also while the standby's server
// restarts. The standby is not displaced. Commits wait while it is cut off, so it has them all
// afterwards.
func neverStandsIn(start func(b *bed, primary, standby string) (end func())) befall {
	return func(b *bed, primary, standby string) {
		defer start(b, primary, standby)()
		b.awaitStandbyAgain(primary)
		b.stopServer(standby) // solevip starts it again
		b.must(b.up(standby))
		b.awaitStandbyAgain(primary)
		b.keepsStandby(primary, standby, b.often(1, 8), "beside a stranger")
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(time.Second) // what was acknowledged before the cut arrives
		b.still(time.Duration(b.often(2, 8))*time.Second, "by a stranger, with the standby cut off")
		b.failsOver(primary, standby)
	}
}

// evictedInMaintenance has a foreign replica connect during maintenance. Commits go on, and only the
// standby acknowledges them.
func evictedInMaintenance(b *bed, primary, standby string) {
	b.mustAsk(primary, "maintenance", "on", "--reason", "a replica is added")
	defer b.startAnswering(primary, standby)()
	b.heartbeats(primary, 6)
	b.must(b.Cut(lab.Between(primary, standby)...))
	time.Sleep(time.Second) // what was acknowledged before the cut arrives
	b.still(2*time.Second, "by a foreign replica, with the standby cut off")
	b.must(b.Heal())
	b.mustAsk(primary, "maintenance", "off")
	b.awaitStandbyAgain(primary)
}

// failsOver cuts the primary's power, and waits until the standby takes writes. With alone_after:
// never it does so only when the former primary is back, and follows.
func (b *bed) failsOver(primary, standby string) {
	b.t.Helper()
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.opens(standby)
	if b.never {
		b.must(b.PowerOn(primary))
	}
	b.takenBy(standby)
}

// opens waits until a server is open to clients.
func (b *bed) opens(node string) {
	b.t.Helper()
	b.await(node+" opens", func() bool {
		is, err := b.do(node, b.engine.say(closed)...)
		return err == nil && is == "0"
	})
}
