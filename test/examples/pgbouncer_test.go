package examples_test

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestPgBouncerSwitchover checks after each story that both pools serve their clients again.
func TestPgBouncerSwitchover(t *testing.T) {
	tier.Long(t)
	if signal.Ignored(syscall.SIGHUP) { // under nohup, the script would inherit that
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
		t.Cleanup(func() { signal.Ignore(syscall.SIGHUP) })
	}
	server := newPostgres(t)
	play := func(name, settings string, story func(*poolBed)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newPoolBed(t, server, settings)
			story(b)
			for pool := range b.ports {
				if names := b.paused(pool); names != "" {
					t.Fatalf("still paused in pool %d: %s", pool, names)
				}
				b.query(pool, "shop", "SELECT 1")
			}
		})
	}
	for name, story := range poolStories {
		play(name, "", story)
	}
	play("session pooling", "pool_mode = session", func(b *poolBed) {
		b.query(1, "shop", "SELECT 1")
		b.start("--pause-timeout", "1")
		b.exitsUnmoved(3, "session pooling")
	})
	play("a shared port", "so_reuseport = 1", func(b *poolBed) {
		b.start()
		b.exitsUnmoved(1, "so_reuseport")
	})
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGKILL} {
		interrupted, done := 6, 0
		if sig == syscall.SIGKILL {
			interrupted, done = -1, -1
		}
		play(unix.SignalName(sig)+" during PAUSE", "", func(b *poolBed) {
			b.query(1, "shop", "BEGIN")
			b.start()
			b.await("both pools pause", b.bothPaused)
			b.must(syscall.Kill(-b.script.Process.Pid, sig))
			b.exitsUnmoved(interrupted, "")
		})
		play(unix.SignalName(sig)+" during the move", "", func(b *poolBed) {
			b.start()
			b.awaitMove()
			b.must(syscall.Kill(-b.script.Process.Pid, sig))
			time.Sleep(300 * time.Millisecond) // room for a RESUME that comes too early
			b.awaitMove()
			b.write("result", "0")
			b.exits(done, "")
		})
	}
}

var poolStories = map[string]func(*poolBed){
	"a move": func(b *poolBed) {
		b.query(0, "other", "BEGIN")
		b.start("--to", "db2", "--force", "--settle", "1")
		b.awaitMove()
		b.write("result", "0")
		b.exits(0, "resumed shop-eu")
		if got := b.read("moving"); got != "switchover orders --to db2 --force\n" {
			b.Errorf("solevip got %q", got)
		}
	},
	"options that move nothing": func(b *poolBed) {
		b.query(0, "shop", "BEGIN") // a PAUSE would hang
		for _, c := range []struct {
			option  string
			code    int
			message string
		}{
			{"--help", 0, "Exit status"},
			{"--dry-run", 0, "would pause shop at"},
			{"--database=shpo", 1, "does not list shpo"},
			{"--user=viewer", 1, "admin access needed"},
			{"--user=stranger", 1, "can't check"},
			{"--pause-timeout=0", 2, "invalid"},
			{"--to", 2, "missing"},
			{"--password=" + poolPassword, 2, "unknown option"},
			{"--pool=password=" + poolPassword, 2, "HOST[:PORT]"},
		} {
			b.start(c.option)
			b.exitsUnmoved(c.code, c.message)
		}
	},
	"the dry run is refused": func(b *poolBed) {
		b.write("refuse", "")
		b.start()
		b.exitsUnmoved(1, "nothing was paused")
	},
	"the move fails": func(b *poolBed) {
		b.write("result", "1")
		b.start()
		b.exits(4, "solevip status")
	},
	"the move hangs": func(b *poolBed) {
		b.start("--switchover-timeout", "5")
		b.exits(4, "did not finish within 5 s")
	},
	"a long transaction": func(b *poolBed) {
		conn, _ := b.query(1, "shop", "BEGIN")
		b.start("--pause-timeout", "1")
		b.exitsUnmoved(3, "long transaction")
		b.must(conn.Exec(b.Context(), "COMMIT").Close())
	},
	"PAUSE arrives after RESUME": func(b *poolBed) {
		release := make(chan struct{})
		b.ports[1] = b.delayPause(release)
		b.start("--pause-timeout", "1")
		b.await("the first pool resumes", func() bool { return strings.Contains(b.read("output"), "did not pause") && b.paused(0) == "" })
		time.Sleep(time.Second) // room for the script to end too early
		close(release)
		b.exitsUnmoved(3, "did not pause")
	},
	"the second pool is down": func(b *poolBed) {
		b.must(b.pools[1].Kill())
		b.start()
		b.exitsUnmoved(1, "can't check shop at 127.0.0.1:"+b.ports[1])
		b.ports = b.ports[:1]
	},
	"somebody paused a database": func(b *poolBed) {
		b.query(1, "pgbouncer", "PAUSE shop")
		b.start()
		b.exitsUnmoved(1, "already paused")
		b.query(1, "pgbouncer", "RESUME shop") // fails unless it is still paused
	},
	"somebody paused a whole pool": func(b *poolBed) {
		b.query(1, "pgbouncer", "PAUSE")
		b.start()
		b.exitsUnmoved(3, "already suspended/paused")
		b.query(1, "pgbouncer", "RESUME")
	},
	"no login works during the pause": func(b *poolBed) {
		b.query(1, "shop", "BEGIN")
		users := b.read("users")
		console, _ := b.query(1, "pgbouncer", "SHOW VERSION")
		b.start()
		b.await("both pools pause", b.bothPaused)
		b.write("nobody", strings.ReplaceAll(users, poolPassword, "changed"))
		b.write(b.ports[1], b.read(b.ports[1])+"auth_file = "+b.dir+"/nobody\n")
		b.must(console.Exec(b.Context(), "RELOAD").Close())
		b.must(b.script.Process.Signal(syscall.SIGTERM))
		b.exitsUnmoved(6, "interrupted")
		b.write("nobody", users)
		b.must(console.Exec(b.Context(), "RELOAD").Close())
	},
	"RESUME fails": func(b *poolBed) {
		b.start("--resume-timeout", "1")
		b.awaitMove()
		b.must(b.pools[0].Signal(syscall.SIGSTOP))
		b.write("result", "0")
		b.exits(5, "RESUME FAILED")
		b.must(b.pools[0].Signal(syscall.SIGCONT))
		b.query(0, "pgbouncer", "PAUSE shop") // the script's RESUME may have arrived after all
		b.query(0, "pgbouncer", `PAUSE "shop-eu"`)
		for line := range strings.Lines(b.read("syslog")) {
			if strings.HasPrefix(line, "  psql") && strings.Contains(b.read("output"), line) {
				remedy := exec.Command("sh", "-c", line)
				remedy.Env = b.script.Env
				b.must(remedy.Run())
			}
		}
	},
	"the pipe closes": func(b *poolBed) {
		b.prepare()
		b.script.Stderr = nil
		pipe, err := b.script.StderrPipe()
		b.must(err)
		b.must(b.script.Start())
		b.must(pipe.Close())
		b.awaitMove()
		b.write("result", "0")
		b.exits(0, "")
	},
	"the terminal closes": func(b *poolBed) {
		window, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
		b.must(err)
		b.must(unix.IoctlSetPointerInt(int(window.Fd()), unix.TIOCSPTLCK, 0))
		number, err := unix.IoctlGetUint32(int(window.Fd()), unix.TIOCGPTN)
		b.must(err)
		terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
		b.must(err)
		defer terminal.Close()
		b.query(1, "shop", "BEGIN")
		b.prepare()
		b.script.Stdin, b.script.Stdout, b.script.Stderr, b.script.SysProcAttr.Setctty = terminal, terminal, terminal, true
		b.must(b.script.Start())
		b.await("both pools pause", b.bothPaused)
		b.must(window.Close())
		b.exitsUnmoved(6, "")
	},
	"the script is suspended": func(b *poolBed) {
		b.start()
		b.awaitMove()
		b.must(syscall.Kill(-b.script.Process.Pid, syscall.SIGSTOP))
		b.write("result", "0")
		b.awaitWorker()
		b.must(syscall.Kill(-b.script.Process.Pid, syscall.SIGCONT))
		b.exits(0, "resumed")
	},
	"the worker is killed": func(b *poolBed) {
		b.write("solevip", strings.Replace(heldSolevip, "\ncase", "\ncut -d' ' -f4 /proc/$PPID/stat >worker\ncase", 1))
		b.start()
		b.awaitMove()
		worker, err := strconv.Atoi(strings.TrimSpace(b.read("worker"))) // the parent of timeout
		b.must(err)
		b.must(syscall.Kill(worker, syscall.SIGKILL))
		b.exits(4, "worker process died")
		b.write("result", "0")
	},
}
