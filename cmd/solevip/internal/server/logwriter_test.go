package server

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// stuck is a pipe whose reader can be stopped.
type stuck struct {
	sync.Mutex
	bytes.Buffer
}

func (s *stuck) Write(b []byte) (int, error) {
	s.Lock()
	defer s.Unlock()
	return s.Buffer.Write(b)
}

func TestLogNeverWaitsForItsReader(t *testing.T) {
	pipe := &stuck{}
	w := newLogWriter(pipe)
	pipe.Lock() // the reader has stopped
	for i := range 2 * logLines {
		fmt.Fprintf(w, "line %d\n", i) // would hang here
	}
	if text := w.trouble(); !strings.Contains(text, "read too slowly") {
		t.Errorf("the status says %q", text)
	}
	pipe.Unlock()
	for room := false; !room; room = len(w.lines) < logLines/2 {
	}
	if text := w.trouble(); text != "" {
		t.Errorf("the status still says %q", text)
	}
	fmt.Fprintln(w, "the reader is back")
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(w, "after the end")
	lines := strings.Split(strings.TrimSpace(pipe.String()), "\n")
	if lines[0] != "line 0" || lines[len(lines)-1] != "after the end" || lines[len(lines)-2] != "the reader is back" {
		t.Errorf("%q ... %q", lines[0], lines[len(lines)-3:])
	}
	if told := lines[len(lines)-3]; !strings.Contains(told, "log lines were dropped here") {
		t.Errorf("nothing is said of what was dropped: %q", told)
	}
}

func TestLogDoesNotHoldUpTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		read := make(chan struct{})
		w := newLogWriter(blocked(read))
		fmt.Fprintln(w, "a line")
		time.Sleep(logStallWarning)
		if text := w.trouble(); !strings.HasPrefix(text, "the daemon's log output has not been read since 2000-01-01 ") {
			t.Errorf("the status says %q", text)
		}
		if err := w.Close(); err == nil {
			t.Error("it says that everything was read")
		}
		fmt.Fprintln(w, "after the end") // would hang here
		close(read)
	})
}

// blocked is a pipe that nobody reads until it is closed.
type blocked chan struct{}

func (b blocked) Write(p []byte) (int, error) {
	<-b
	return len(p), nil
}

// faulty is a disk that takes only so many bytes, or a pipe without a reader (none), until it is mended.
type faulty struct {
	stuck
	room  int
	fault error
}

func (f *faulty) Write(b []byte) (int, error) {
	f.Lock()
	defer f.Unlock()
	if f.fault == nil || len(b) <= f.room {
		return f.Buffer.Write(b)
	}
	n, _ := f.Buffer.Write(b[:f.room])
	f.room = 0
	return n, &fs.PathError{Op: "write", Path: "/dev/stderr", Err: f.fault}
}

func (f *faulty) fix() {
	f.Lock()
	defer f.Unlock()
	f.fault = nil
}

func TestLogGoesOnWhenItCanBeWrittenAgain(t *testing.T) {
	for _, row := range []struct {
		name  string
		room  int
		fault error
		says  string
	}{
		{"its reader has ended", 0, syscall.EPIPE, "(broken pipe); the program that read the log has exited"},
		{"the disk is full in the middle of a line", 14, syscall.ENOSPC, "(no space left on device); free some space on the log's disk"},
		{"the file may not grow", 14, syscall.EFBIG, "(file too large); shorten the file"},
		{"the terminal is gone", 0, syscall.EIO, "(input/output error); see where"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := &faulty{room: row.room, fault: row.fault}
				w := newLogWriter(to)
				defer w.Close()
				o := daemon.Options{Inspect: func() []problem.Problem { return problem.FromTexts("another") }}
				w.warn(&o)
				if got := problem.Texts(o.Inspect()); len(got) != 1 {
					t.Errorf("it warns of %q before anything was written", got)
				}
				fmt.Fprintln(w, "the first line")
				fmt.Fprintln(w, "the second line")
				time.Sleep(time.Hour)
				if got := problem.Texts(o.Inspect()); len(got) != 2 || !strings.HasPrefix(got[0], "the log has not been written since 2000-01-01 ") || !strings.Contains(got[0], row.says) {
					t.Errorf("it warns of %q", got)
				}
				to.fix()
				time.Sleep(2 * logRetry)
				if got := problem.Texts(o.Inspect()); len(got) != 1 {
					t.Errorf("it still warns of %q", got)
				}
				want := fmt.Sprintf("the first line\nsolevip: logging was blocked for 1h0m0s before the line above: %v\nthe second line\n", row.fault)
				if got := to.String(); strings.Replace(got, "1h0m1s", "1h0m0s", 1) != want {
					t.Errorf("the log has\n%swant\n%s", got, want)
				}
			})
		})
	}
}

func TestLogThatCannotBeWrittenDoesNotHoldUpTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLogWriter(&faulty{fault: errors.New("broken")})
		for range logLines {
			fmt.Fprintln(w, "a line")
		}
		began := time.Now()
		if err := w.Close(); err != nil || time.Since(began) > 0 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func (w *logWriter) trouble() string { return strings.Join(problem.Texts(w.problems()), "") }
