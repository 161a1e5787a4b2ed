package bench_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// commandsTTL keeps the leases on a busy machine. No command here waits for one to expire.
const commandsTTL = 10 * time.Second

// BenchmarkCommands times the commands and the status page with 1 and 1,000 groups. Its namesake in
// test/db adds the commands that need a database.
func BenchmarkCommands(b *testing.B) {
	table := figures.Table{Head: []string{"what"}}
	for _, groups := range []int{1, 1000} {
		column := fmt.Sprint("groups: ", groups)
		table.Head = append(table.Head, column, column+", processor")
	}
	for _, groups := range []int{1, 1000} {
		o := lab.Options{Program: lab.Solevip, Extra: groups - 1, Single: true, TTL: commandsTTL}
		with(b, o, seldom, func(c *cluster) {
			t := commandTimer{c, &table, fmt.Sprint("groups: ", groups)}
			t.timeChanges() // first, so that there is a history
			t.timeQuestions()
			t.timePages()
			t.timeFileCommands()
			t.timeNodeCommands()
		})
	}
	if err := figures.Print(table.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// commandTimer fills a column of the table.
type commandTimer struct {
	*cluster
	table  *figures.Table
	column string
}

// measure notes the medians of the time, and of the processor time of the commands and one daemon.
func (t commandTimer) measure(row, node string, rounds int, work func()) {
	t.b.Helper()
	elapsed, processor, err := t.TimeWork(node, rounds, work)
	t.must(err)
	t.table.Set(row, t.column, figures.Number(milliseconds(elapsed))+" ms")
	t.table.Set(row, t.column+", processor", figures.Number(milliseconds(processor))+" ms")
}

func (t commandTimer) ask(node string, args ...string) {
	t.b.Helper()
	ctx, cancel := context.WithTimeout(t.b.Context(), 5*patience) // a slow command is a result
	defer cancel()
	_, err := t.Ask(ctx, node, "", args...)
	t.must(err)
}

// once times a command that can't be repeated, or that takes long.
func (t commandTimer) once(row, node string, args ...string) {
	t.b.Helper()
	t.measure(row, node, 1, func() { t.ask(node, args...) })
}

func (t commandTimer) timeChanges() {
	node := t.holder()
	t.once("maintenance on", node, "maintenance", "on", "--reason", "benchmark")
	t.once("maintenance off", node, "maintenance", "off")
	t.once("switchover of one group", node, "switchover", "db")
	t.ask(node, "switchover", "db", "--to", node)
	t.whole()
}

// timeNodeCommands times those that concern all of the holder's groups.
func (t commandTimer) timeNodeCommands() {
	node := t.holder()
	if !testing.Short() {
		t.once("node standby --dry-run", node, "node", "standby", node, "--dry-run")
	}
	t.once("node standby", node, "node", "standby", node, "--reason", "benchmark", "--yes")
	ctx, cancel := t.within()
	defer cancel()
	t.must(t.AwaitVIPs(ctx, lab.Other(node)))
	t.once("node online", node, "node", "online", node)
	t.whole()
	t.once("reload of the backup", lab.Other(t.holder()), "reload")
}

func (t commandTimer) timeQuestions() {
	node := t.holder()
	for _, command := range []string{
		"status", "status db", "status -o json", "history", "history -o json", "fence status", "fence history",
		"switchover db --dry-run", "ledger export",
	} {
		t.measure(command, node, 9, func() { t.ask(node, strings.Fields(command)...) })
	}
	t.measure("fence test", node, 3, func() { t.ask(node, "fence", "test", lab.Other(node)) })
	t.measure("watch, until its first line", node, 9, func() {
		watch := exec.CommandContext(t.b.Context(), t.Binary, "watch", "--run-dir", t.RunDir(node))
		out, err := watch.StdoutPipe()
		t.must(err)
		t.must(watch.Start())
		_, err = out.Read(make([]byte, 1))
		t.must(err)
		t.must(watch.Process.Kill())
		_ = watch.Wait() // it was killed
	})
	t.measure("doctor", node, 3, func() {
		state := filepath.Join(t.Dir, node, "state")
		out, err := t.On(t.b.Context(), node, t.Binary, "doctor", "-c", t.ConfigFile(), "--node", node,
			"--run-dir", t.RunDir(node), "--state-dir", state).Output()
		if len(out) == 0 { // its exit code reports findings, and the lab has some
			t.b.Fatalf("doctor printed nothing: %v", err)
		}
	})
}

func (t commandTimer) timePages() {
	node := t.holder()
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, at string) (net.Conn, error) { return t.Dial(ctx, node, at) },
	}}
	for _, path := range []string{"/", "/v1/status", "/holder/db", "/metrics"} {
		t.measure("GET "+path, node, 9, func() {
			answer, err := client.Get("http://127.0.0.1:9420" + path)
			t.must(err)
			defer answer.Body.Close()
			_, err = io.Copy(io.Discard, answer.Body)
			if t.must(err); answer.StatusCode != http.StatusOK {
				t.b.Fatalf("GET %s: %s", path, answer.Status)
			}
		})
	}
}

// timeFileCommands times those that need no daemon.
func (t commandTimer) timeFileCommands() {
	var instances strings.Builder
	for i := range t.Extra + 1 {
		fmt.Fprintf(&instances, "vrrp_instance v%d {\n interface eth%d\n virtual_router_id %d\n priority 100\n"+
			" virtual_ipaddress {\n  10.78.%[2]d.%[3]d/24\n }\n}\n", i, i/250, i%250+1)
	}
	keepalived := filepath.Join(t.b.TempDir(), "keepalived.conf")
	t.must(os.WriteFile(keepalived, []byte(instances.String()), 0o600))
	for _, args := range [][]string{{"check", t.ConfigFile()}, {"import", keepalived}, {"version"}} {
		t.measure(args[0], "arb", 5, func() {
			ctx, cancel := context.WithTimeout(t.b.Context(), time.Minute)
			defer cancel()
			if out, err := exec.CommandContext(ctx, t.Binary, args...).CombinedOutput(); err != nil {
				t.b.Fatalf("%s: %v: %.2000s", args[0], err, out)
			}
		})
	}
}
