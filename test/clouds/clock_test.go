package clouds_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The hooks of a test run in virtual time, one at a time. A read takes a second to reach the API,
// and a write two. So the times at which hooks start decide the order of all their requests.
const readTime, writeTime = time.Second, 2 * time.Second

// clockCommands make a hook wait for the test's clock. The lock is the real one. The check's time
// limit runs in real time, so it is a long one unless a test sets LIMIT.
var clockCommands = map[string]string{
	"clock":   `at=${API#http://}; exec 3<>/dev/tcp/${at/://}; printf 'GET /clock?sleep=%s HTTP/1.0\r\n\r\n' "$1" >&3; exec tail -n 1 <&3`,
	"sleep":   `exec clock "$1"s >/dev/null`,
	"date":    `exec clock 0s`,
	"flock":   `until /usr/bin/flock --nonblock "$@"; do sleep 1; done`,
	"timeout": `exec /usr/bin/timeout "$1" "$2" "${LIMIT:-1h}" "${@:4}"`,
}

// hook is one run of cloud.sh.
type hook struct {
	node, args string
	env        []string
	at         time.Duration // when it starts; later, when its next request arrives
	stall      time.Duration // delays its first request about db2

	code int
	out  bytes.Buffer

	turns chan turn // closed when it has ended
	next  func()    // lets it go on
}

// turn is a request that waits until its time has come.
type turn struct {
	takes time.Duration
	now   chan time.Duration
}

// promote is the hook as the daemon runs it.
func (c *cloud) promote(node string, group ...string) *hook {
	return &hook{node: node, args: "promote " + c.args(group...), env: []string{"SOLEVIP_ADDRESSES=" + strings.Join(group, "/24 ") + "/24"}}
}

// ask is another stage, which gets no addresses from the daemon.
func (c *cloud) ask(stage, node string, group ...string) *hook {
	return &hook{node: node, args: stage + " " + c.args(group...) + " " + strings.Join(group, " ")}
}

func (h *hook) after(d time.Duration) *hook {
	h.at = d
	return h
}

// run runs the hooks beside each other, to their ends.
func (c *cloud) run(hooks ...*hook) {
	for name, line := range clockCommands {
		c.write("clock/"+name, "#!/bin/bash\n"+line+"\n")
	}
	hooks = slices.Clone(hooks)
	for _, h := range hooks {
		h.turns = make(chan turn)
		server := httptest.NewServer(c.inTurn(h))
		defer server.Close()
		h.next = func() { c.start(h, server.URL) }
	}
	for len(hooks) > 0 {
		h := slices.MinFunc(hooks, func(g, h *hook) int { return int(g.at - h.at) })
		h.next()
		t, runs := <-h.turns
		if !runs {
			hooks = slices.DeleteFunc(hooks, func(g *hook) bool { return g == h })
			continue
		}
		h.at += t.takes
		h.next = func() { t.now <- h.at }
		if h.at > time.Hour {
			panic("a hook waits without end: " + h.args)
		}
	}
}

func (c *cloud) inTurn(h *hook) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		t := turn{takes: readTime, now: make(chan time.Duration, 1)}
		if r.URL.Path == "/clock" {
			t.takes, _ = time.ParseDuration(r.FormValue("sleep"))
			h.turns <- t
			fmt.Fprintln(w, int((<-t.now).Seconds()))
			return
		}
		if writes(r) {
			t.takes = writeTime
		}
		if strings.Contains(r.URL.Path, "db2") {
			t.takes, h.stall = t.takes+h.stall, 0
		}
		h.turns <- t
		c.t.Log(<-t.now, h.node, r.Method, r.URL.Path, r.FormValue("Action"))
		c.ServeHTTP(w, r)
	}
}

func (c *cloud) start(h *hook, api string) {
	cmd := exec.Command(filepath.Join(c.dir, h.node, "cloud.sh"), strings.Fields(h.args)...)
	path := fmt.Sprintf("PATH=%s/clock:%[1]s/bin:/usr/bin:/bin", c.dir)
	cmd.Env = append(h.env, path, "HOME="+c.dir, "LC_ALL=C", "API="+api, "SOLEVIP_NODE="+h.node)
	cmd.Stdout, cmd.Stderr = &h.out, &h.out
	c.must(cmd.Start())
	go func() {
		cmd.Wait()
		h.code = cmd.ProcessState.ExitCode()
		close(h.turns)
	}()
}

func (c *cloud) succeed(hooks ...*hook) {
	c.t.Helper()
	c.run(hooks...)
	for _, h := range hooks {
		if h.code != 0 {
			c.t.Errorf("%s on %s: exit status %d\n%s", h.args, h.node, h.code, &h.out)
		}
	}
}

// ends runs a hook, and wants its exit status, and words in its last line. The daemon shows that
// line, cut to 200 bytes.
func (c *cloud) ends(h *hook, code int, words string) {
	c.t.Helper()
	c.run(h)
	out := strings.TrimSpace(h.out.String())
	last := out[strings.LastIndex(out, "\n")+1:]
	if h.code != code || !strings.Contains(last[:min(len(last), 200)], words) {
		c.t.Errorf("%s on %s: exit status %d, want %d and %q at the end of:\n%s", h.args, h.node, h.code, code, words, out)
	}
}
