package agent

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/service"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/ocf"
)

const isolated = "SOLEVIP_TEST_ISOLATED"

// TestMain moves into namespaces of its own. Real agents kill processes by name, and those for clouds
// call metadata addresses. The shell stays as process 1, and reaps the daemons.
func TestMain(m *testing.M) {
	unshare := []string{"unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec",
		`PATH=$PATH:/usr/sbin:/sbin; mount -t tmpfs -o mode=755 run /run; ip link set lo up; "$@"; exit`, "sh"}
	if trial := exec.Command(unshare[0], unshare[1:]...); os.Getenv(isolated) == "" && trial.Run() == nil {
		fmt.Println(syscall.Exec(trial.Path, append(unshare, os.Args...), append(os.Environ(), isolated+"=1")))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

type options = map[string]string

func useRealAgents(t *testing.T) {
	t.Helper()
	if os.Getenv(isolated) == "" {
		need.Missing(t, "needs root, for namespaces")
	}
	t.Setenv("OCF_ROOT", ocf.Root(t))
}

// patience is for actions that should not time out.
const patience = time.Minute

// subject is an item under test.
type subject struct {
	t *testing.T
	service.Item
	spec service.Spec
	log  strings.Builder
}

func specOf(agent string, o options) service.Spec {
	return service.Spec{Kind: service.KindAgent, Name: "web-" + agent, Timing: service.Timing{Interval: 10 * time.Second},
		Agent: service.Agent{Provider: "heartbeat", Type: agent, Options: o}}
}

func newSubject(t *testing.T, agent string, o options) *subject {
	s := &subject{t: t, spec: specOf(agent, o)}
	s.reload()
	return s
}

// reload makes the item anew, as the daemon's next process does.
func (s *subject) reload() {
	s.Item = New(service.Env{Group: s.t.Name(), Log: slog.New(slog.NewTextHandler(&s.log, nil)), Note: func(string) {}}, s.spec)
}

func (s *subject) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *subject) finds(expected, want service.State, why string) {
	s.t.Helper()
	s.findsIn(s.within(patience), expected, want, why)
}

func (s *subject) findsIn(ctx context.Context, expected, want service.State, why string) {
	s.t.Helper()
	if got := s.Inspect(ctx, expected); got.State != want || !strings.Contains(got.Why, why) {
		s.t.Fatalf("expected to be %s, it is %+v; want %s with %q\n%s", expected, got, want, why, &s.log)
	}
}

func (s *subject) starts() {
	s.t.Helper()
	must(s.t, s.Start(s.within(patience)))
	s.finds(service.Running, service.Running, "")
}

func (s *subject) failsToStart(why string) {
	s.t.Helper()
	if err := s.Start(s.within(patience)); err == nil || !strings.Contains(err.Error(), why) {
		s.t.Fatalf("start: %v; want an error with %q\n%s", err, why, &s.log)
	}
}

// stops ignores the error, as the daemon does.
func (s *subject) stops() {
	s.t.Helper()
	_ = s.Stop(s.within(patience))
	s.finds(service.Stopped, service.Stopped, "")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o755))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func shell(t *testing.T, script string) string {
	t.Helper()
	out, err := exec.Command("timeout", "60", "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func pathOf(agent string) string { return filepath.Join(root(), "resource.d/heartbeat", agent) }
