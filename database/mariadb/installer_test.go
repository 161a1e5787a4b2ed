package mariadb

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/test/kit/tier"
)

// newPlain is a server as somebody installed it, which reads its settings from a directory.
func newPlain(t *testing.T, name string, options string) *node {
	n := newNode(t, name, 1)
	must(t, os.Mkdir(n.dir+"/conf.d", 0o700))
	must(t, os.Mkdir(n.dir+"/tmp", 0o700))
	must(t, os.WriteFile(n.dir+"/my.cnf", []byte(strings.ReplaceAll(`[mariadbd]
user = root
datadir = DIR/data
tmpdir = DIR/tmp
socket = DIR/sock
pid_file = DIR/pid
bind_address = 127.0.0.1
port = `+n.peer.Address.String()[len("127.0.0.1:"):]+`
innodb_log_file_size = 8M
innodb_buffer_pool_size = 24M
`+options+`
!includedir DIR/conf.d
`, "DIR", n.dir)), 0o600))
	must(t, writeProgram(n.dir+"/control", []byte(strings.ReplaceAll(`#!/bin/sh
verb=$1
shift
case $verb in
start) setsid mariadbd --defaults-file=DIR/my.cnf "$@" >>DIR/log 2>&1 </dev/null & ;;
stop) kill $(cat DIR/pid) ;;
esac
`, "DIR", n.dir))))
	n.o.Settings = n.dir + "/conf.d/90-solevip.cnf"
	return n
}

// TestSetup: a plain server with data, and an empty one, become a pair.
func TestSetup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newPlain(t, "a", ""), newPlain(t, "b", "log_bin = /"+"DIR/data/own-bin\nexpire_logs_days = 10")
	for i, n := range []*node{a, b} {
		must(t, n.Start(n.ctx(), database.Primary))
		n.do("SET GLOBAL read_only = OFF", "SET sql_log_bin = 0", "DROP DATABASE solevip", "DROP USER solevip_replica@'%'")
		if n == b { // or its old data would be kept, and named
			n.do("DROP DATABASE shop")
		}
		plan := Plan{Group: "orders", Data: n == a, ID: uint32(10 + i)}
		steps, err := n.Setup(n.ctx(), plan)
		must(t, err)
		if _, err := os.Stat(n.o.Settings); err == nil || len(steps) < 3 {
			t.Errorf("%d steps, or something is done already", len(steps))
		}
		for _, step := range steps {
			t.Logf("%s: %s", n.name, step.Text)
			must(t, step.Do(n.ctx()))
		}
		if again, err := n.Setup(n.ctx(), plan); err != nil || len(again) > 0 {
			t.Errorf("after all is done there is %v, %v", again, err)
		}
		state := n.check()
		if len(state.Problems) > 0 || !state.Writable {
			t.Errorf("%s: %+v", n.name, state)
		}
		must(t, n.Kill(n.ctx()))
		must(t, tool.Control(n.ctx(), n.o.Control, "start"))
		n.await("it starts by itself", func() bool { return n.check().Up })
		if n.check().Writable {
			t.Errorf("%s is open after a start", n.name)
		}
	}
	must(t, a.Promote(a.ctx(), false))
	must(t, a.copyTo(b, 0))
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	if problems := text(b.check()) + text(a.check()); problems != "" {
		t.Error(problems)
	}
	if id := b.get("SELECT @@server_id"); id != "11" {
		t.Errorf("the copy has server_id %s", id)
	}
}
