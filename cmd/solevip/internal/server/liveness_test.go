package server

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/config"
)

func TestWhichDaemonsSystemdWatches(t *testing.T) {
	db := &config.Database{}
	for _, c := range []struct {
		name, node, ofUnit string
		group              config.Group
		want               time.Duration
	}{
		{"a fenced database", "a", "", config.Group{Protection: config.ProtectFence, Database: db}, 0},
		{"a lease without a database", "a", "", config.Group{Protection: config.ProtectLease}, 0},
		{"a database with a lease", "a", "", config.Group{Protection: config.ProtectLease, Database: db}, 15 * time.Second},
		{"its arbiter", "arb", "", config.Group{Protection: config.ProtectLease, Database: db}, 0},
		{"standby-detached", "a", "", config.Group{Protection: config.ProtectFence, Database: db, Accept: []string{"standby-detached"}}, 15 * time.Second},
		{"the unit's limit wins", "a", "60000000", config.Group{Protection: config.ProtectLease, Database: db}, time.Minute},
		{"the unit's limit on any node", "arb", "2000000", config.Group{}, 2 * time.Second},
	} {
		t.Setenv("WATCHDOG_USEC", c.ofUnit)
		t.Setenv("WATCHDOG_PID", strconv.Itoa(os.Getpid()))
		c.group.Members = []string{"a", "b"}
		conf := config.Config{Groups: []config.Group{c.group}}
		conf.Timing.TTL = 10 * time.Second
		if got := hangTimeout(conf, c.node); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

func TestOnlyALoopThatHangsIsRestarted(t *testing.T) {
	const timeout = 8 * time.Second
	for _, c := range []struct {
		name            string
		turn            int // the one that is slow
		pause           time.Duration
		reload, restart bool
	}{
		{name: "a slow exit"},
		{name: "a slow reload", reload: true},
		{name: "a slow start", turn: 1, pause: time.Minute},
		{name: "a pause within the lease", turn: 5, pause: 3 * time.Second},
		{name: "a hang", turn: 5, pause: timeout, restart: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer ours.Close()
			var restarted atomic.Bool
			go runTimer(theirs, func() { restarted.Store(true) })
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			turn := 0
			feedSystemd(ctx, ours, timeout, func() bool {
				if turn++; turn == c.turn {
					time.Sleep(c.pause)
				}
				if c.reload && turn == 30 {
					cancel()
				}
				return c.reload || turn < 30
			})
			time.Sleep(time.Minute)
			if restarted.Load() != c.restart {
				t.Errorf("%s: restarted: %t", c.name, !c.restart)
			}
		})
	}
}

// runTimer treats WATCHDOG_USEC as systemd does.
func runTimer(conn net.Conn, expired func()) {
	timer := time.AfterFunc(time.Hour, expired)
	for message := make([]byte, 100); ; {
		n, err := conn.Read(message)
		if timer.Stop(); err != nil {
			return
		}
		_, usec, _ := strings.Cut(string(message[:n]), "WATCHDOG_USEC=")
		if limit, _ := time.ParseDuration(usec + "us"); limit > 0 {
			timer.Reset(limit)
		}
	}
}
