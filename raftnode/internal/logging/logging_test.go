package logging

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestRaftsLinesReachTheLogOnceInAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := ForRaft(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo})))
		for range 100 {
			l.Error("failed to heartbeat to", "peer", "b/1", "error", "connection refused")
			l.Error("failed to heartbeat to", "peer", "c/1", "error", "connection refused")
			l.Info("entering follower state")
			time.Sleep(100 * time.Millisecond)
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != 2 {
			t.Errorf("10 s of two dead peers make %d lines:\n%s", len(lines), out.String())
		}
		if want := `level=WARN msg="can't reach a Raft peer; retrying" from=raft peer=b/1 error="connection refused"`; !strings.Contains(lines[0], want) {
			t.Errorf("got %s\nwant %s", lines[0], want)
		}
	})
}

func TestAPeerThatIsDownIsLoggedOncePerOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := ForRaft(slog.New(slog.NewTextHandler(&out, nil)))
		for range 2 {
			for range 100 {
				l.Warn("failed to contact", "server-id", "b/1")
				l.Error("failed to heartbeat to", "peer", raft.ServerAddress("b"))
				l.Error("failed to appendEntries to", "peer", raft.Server{ID: "b/1", Address: "b"})
				time.Sleep(time.Second)
			}
			l.Error("failed to commit logs")
			l.Error("failed to commit logs")
			time.Sleep(outageGap)
		}
		if text := out.String(); strings.Count(text, "\n") != 4 || strings.Count(text, "peer=b") != 2 {
			t.Errorf("two outages and two disk errors:\n%s", text)
		}
	})
}

func TestAStopIsNoWarning(t *testing.T) {
	for err, warns := range map[error]bool{
		&net.OpError{Op: "read", Err: net.ErrClosed}:           false,
		&net.OpError{Op: "read", Err: errors.New("timed out")}: false,
		raft.ErrTransportShutdown:                              false,
		errors.New("unknown rpc type 9"):                       true,
	} {
		var out bytes.Buffer
		ForRaft(slog.New(slog.NewTextHandler(&out, nil))).Error("failed to decode incoming command", "error", err)
		if strings.Contains(out.String(), "level=WARN") != warns {
			t.Errorf("%v: %q", err, &out)
		}
	}
}
