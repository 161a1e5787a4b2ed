package netns_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/smtpd"
	"github.com/solevip/solevip/test/kit/tier"
)

// told is what somebody was notified of.
type told struct {
	mu    sync.Mutex
	lines []string
}

func (t *told) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, line)
}

func (t *told) all() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines)
}

// has waits until a line begins like this.
func (t *told) has(test *testing.T, who, begin string) {
	test.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		if slices.ContainsFunc(t.all(), func(l string) bool { return strings.HasPrefix(l, begin) }) {
			return
		}
		if time.Since(began) > patience {
			test.Errorf("%s was not told %q, but\n%s", who, begin, strings.Join(t.all(), "\n"))
			return
		}
	}
}

// brief is an event as the tests below write it.
func brief(body []byte) string {
	var e struct {
		Event, Node, Group, Role, Holder, Previous, Evidence, Target, Outcome string
		Epoch                                                                 int
	}
	if err := json.Unmarshal(body, &e); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(fmt.Sprintf("%s %s %s%s %d %s", e.Node, e.Event, e.Role, e.Outcome, e.Epoch, e.Evidence))
}

// A switchover, then a crash, as a script, keepalived's own scripts, a FIFO, mail and a webhook are told.
func TestEverybodyIsNotified(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	safe, err := os.MkdirTemp("/root", ".solevip-test-")
	need.Available(t, err)
	t.Cleanup(func() { os.RemoveAll(safe) })
	var hook, pipe told
	var mail *smtpd.Server
	fifo := filepath.Join(safe, "events")
	c := newClusterOff(t, func(o *lab.Options) {
		script := "#!/bin/sh\necho \"${SOLEVIP_NODE:-?} $* $SOLEVIP_EPOCH $SOLEVIP_EVIDENCE\" >>\"${0%/*}/script.$SOLEVIP_NODE\"\n"
		keepalived := "#!/bin/sh\necho \"$*\" >>\"${0%/*}/keepalived.$SOLEVIP_NODE\"\n"
		for name, body := range map[string]string{"notify": script, "keepalived": keepalived} {
			if err := os.WriteFile(filepath.Join(safe, name), []byte(body), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(filepath.Join(safe, "password"), []byte(smtpd.Password), 0o600); err != nil {
			t.Fatal(err)
		}
		o.Notify = fmt.Sprintf(`
  - {script: {path: %[1]s/notify, args: [mine]}}
  - keepalived: {master: {path: %[1]s/keepalived, args: [is master]}, notify: %[1]s/keepalived, name: VI_1}
  - {fifo: %[1]s/events}
  - mail: {server: "MAIL", ca_file: CERT, server_name: %[2]s, from: "solevip@{node}.example.net", to: [ops@example.net, refused@example.net], username: %[3]s,
      password_file: %[1]s/password, gather: 200ms, pause: 1s}
  - webhook: {url: "http://10.77.0.100:8080/hook"}
`, safe, smtpd.CertName, smtpd.Username)
	})
	// The mail server and the receiver of the webhook are on the client's machine.
	mail = smtpd.StartAt(t, "starttls", "10.77.0.100", "ip", "netns", "exec", c.Namespace("client"))
	file, err := os.ReadFile(c.ConfigFile())
	c.must(err)
	c.must(os.WriteFile(c.ConfigFile(), []byte(strings.NewReplacer("MAIL", mail.Addr, "CERT", mail.CAFile).Replace(string(file))), 0o644))
	on, err := c.Listen("client", "10.77.0.100:8080")
	c.must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		hook.add(brief(body))
	})}
	go server.Serve(on)
	t.Cleanup(func() { server.Close() })
	c.must(c.Up())
	c.whole()
	c.read(fifo, &pipe)

	r := c.play(lab.SwitchedOver, 0)
	for who, t1 := range map[string]*told{"the webhook": &hook, "the reader of the FIFO": &pipe} {
		t1.has(t, who, r.Holder+" role backup 1")
		t1.has(t, who, r.Successor+" role holder 2 released")
	}
	c.wrote(filepath.Join(safe, "script."+r.Successor), r.Successor+" holder mine 2 released")
	c.wrote(filepath.Join(safe, "script."+r.Holder), r.Holder+" backup mine 1")
	c.wrote(filepath.Join(safe, "keepalived."+r.Successor), "is master\nINSTANCE VI_1 MASTER")
	c.wrote(filepath.Join(safe, "keepalived."+r.Holder), "INSTANCE VI_1 BACKUP")
	c.mailed(mail, r.Successor+" holds db (epoch 2); the previous holder "+r.Holder+" released the group")

	r = c.play(lab.Crash, 0)
	hook.has(t, "the webhook", r.Successor+" fence off 3 power-off-verified")
	hook.has(t, "the webhook", r.Successor+" role holder 3 power-off-verified")
	hook.has(t, "the webhook", r.Successor+" failover")
	c.wrote(filepath.Join(safe, "script."+r.Successor), r.Successor+" failover mine 3 power-off-verified")
	c.mailed(mail, "db failed over from "+r.Holder+" to "+r.Successor)
	c.mailed(mail, r.Successor+" fenced "+r.Holder+" by ipmi")
	if calls := slices.DeleteFunc(hook.all(), func(l string) bool { return !strings.HasPrefix(l, r.Successor+" role holder 3") }); len(calls) != 1 {
		t.Errorf("the webhook was told %d times: %v", len(calls), calls)
	}
}

// read reads a pipe that both daemons write to.
func (c *cluster) read(path string, into *told) {
	f, err := os.OpenFile(path, os.O_RDWR, 0) // never the last reader, nor writer, that goes
	c.must(err)
	c.t.Cleanup(func() { f.Close() })
	go func() {
		for lines := bufio.NewScanner(f); lines.Scan(); {
			into.add(brief(lines.Bytes()))
		}
	}()
}

// wrote waits until a file has a text.
func (c *cluster) wrote(file, text string) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		b, _ := os.ReadFile(file)
		if strings.Contains(string(b), text) {
			return
		}
		if time.Since(began) > patience {
			c.t.Errorf("%s lacks %q:\n%s", filepath.Base(file), text, b)
			return
		}
	}
}

// mailed waits until a mail says something.
func (c *cluster) mailed(s *smtpd.Server, text string) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(20 * time.Millisecond) {
		mails := s.Mails()
		if slices.ContainsFunc(mails, func(m smtpd.Mail) bool {
			return m.TLS && m.User != "" && strings.Contains(strings.ReplaceAll(m.Data, "=\n", ""), text)
		}) {
			return
		}
		if time.Since(began) > patience {
			c.t.Errorf("none of %d mails says %q: %+v", len(mails), text, mails)
			return
		}
	}
}
