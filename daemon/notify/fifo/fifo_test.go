package fifo

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/notify"
)

func event(n int) notify.Event {
	return notify.Event{
		Key: fmt.Sprint(n), Kind: notify.RoleChanged, Group: "web", Epoch: uint64(n), Role: notify.Holder, Was: notify.Backup,
		Instances: []api.Instance{{Name: "VI_1", Priority: 100}}, Text: "x",
	}
}

func open(t *testing.T, format Format) (*FIFO, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "events")
	f := New(path, format)
	if err := f.Make(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f, path
}

// reader opens the pipe without waiting for a writer.
func reader(t *testing.T, path string) (*bufio.Reader, *os.File) {
	t.Helper()
	r, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	if err := r.SetReadDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return bufio.NewReader(r), r
}

func line(t *testing.T, r *bufio.Reader) string {
	t.Helper()
	s, err := r.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (f *FIFO) tell(t *testing.T, n int) error {
	t.Helper()
	return f.Deliver(t.Context(), []notify.Event{event(n)}, 0)
}

func TestPipeIsMadeForTheOwnerAlone(t *testing.T) {
	old := syscall.Umask(0)
	defer syscall.Umask(old)
	_, path := open(t, JSON)
	info, err := os.Lstat(path)
	if err != nil || info.Mode() != os.ModeNamedPipe|Mode {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if err := New(path, JSON).Make(); err != nil {
		t.Errorf("a pipe that is there: %v", err)
	}
}

func TestSomethingElseInThePipesPlaceIsRefused(t *testing.T) {
	rows := map[string]struct {
		make func(path string) error
		says string
	}{
		"a file":              {func(p string) error { return os.WriteFile(p, nil, 0o600) }, "something else"},
		"a link to a pipe":    {func(p string) error { return errors.Join(syscall.Mkfifo(p+"2", 0o600), os.Symlink(p+"2", p)) }, "something else"},
		"everybody's pipe":    {func(p string) error { return errors.Join(syscall.Mkfifo(p, 0o600), os.Chmod(p, 0o622)) }, "chmod o="},
		"no directory for it": {func(p string) error { return os.Remove(filepath.Dir(p)) }, "no such file"},
	}
	for name, row := range rows {
		path := filepath.Join(t.TempDir(), "d", "events")
		if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), row.make(path)); err != nil {
			t.Fatal(err)
		}
		if err := New(path, JSON).Make(); err == nil || !strings.Contains(err.Error(), row.says) {
			t.Errorf("%s: %v, want %q in it", name, err, row.says)
		}
	}
}

func TestNobodyReads(t *testing.T) {
	f, _ := open(t, JSON)
	if err := f.tell(t, 1); !errors.Is(err, notify.ErrNobody) {
		t.Errorf("got %v", err)
	}
}

func TestReadersComeAndGo(t *testing.T) {
	f, path := open(t, JSON)
	_, first := reader(t, path)
	if err := errors.Join(f.tell(t, 1), f.tell(t, 2)); err != nil {
		t.Fatal(err)
	}
	one := make([]byte, len(event(1).JSON())+1)
	if _, err := io.ReadFull(first, one); err != nil || string(one) != string(event(1).JSON())+"\n" {
		t.Fatalf("got %q (%v)", one, err)
	}
	first.Close()
	for range 2 {
		if err := f.tell(t, 3); !errors.Is(err, notify.ErrNobody) {
			t.Fatalf("the reader is gone, and yet: %v", err)
		}
	}
	second, _ := reader(t, path)
	if err := f.tell(t, 3); err != nil {
		t.Fatal(err)
	}
	for n := 2; n <= 3; n++ { // what the first left unread is the second's
		if got := line(t, second); got != string(event(n).JSON())+"\n" {
			t.Errorf("got %q, want event %d", got, n)
		}
	}
}

func TestKeepalivedsLines(t *testing.T) {
	f, path := open(t, Keepalived)
	r, _ := reader(t, path)
	if err := f.tell(t, 1); err != nil {
		t.Fatal(err)
	}
	if got := line(t, r); got != "INSTANCE \"VI_1\" MASTER 100\n" {
		t.Errorf("got %q", got)
	}
}

func TestSlowReaderIsNotWaitedForAndLosesNothing(t *testing.T) {
	f, path := open(t, JSON)
	r, _ := reader(t, path)
	n := 0
	for ; ; n++ { // until the pipe is full
		if err := f.tell(t, n); err != nil {
			if !errors.Is(err, notify.ErrNobody) {
				t.Fatal(err)
			}
			break
		}
	}
	for i := range n {
		if got, want := line(t, r), string(event(i).JSON())+"\n"; got != want {
			t.Fatalf("line %d of %d is %q, want %q", i, n, got, want)
		}
	}
	if err := f.tell(t, n); err != nil {
		t.Fatal(err)
	}
	if got := line(t, r); got != string(event(n).JSON())+"\n" {
		t.Errorf("then %q", got)
	}
}

func TestPipeThatIsTakenAwayIsMadeAgain(t *testing.T) {
	f, path := open(t, JSON)
	reader(t, path)
	if err := f.tell(t, 1); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := f.tell(t, 2); !errors.Is(err, notify.ErrNobody) {
		t.Fatalf("got %v", err)
	}
	r, _ := reader(t, path)
	if err := f.tell(t, 2); err != nil {
		t.Fatal(err)
	}
	if got := line(t, r); got != string(event(2).JSON())+"\n" {
		t.Errorf("got %q", got)
	}
}

func TestReaderIsToldWhatItMissed(t *testing.T) {
	f, path := open(t, JSON)
	r, _ := reader(t, path)
	if err := f.Deliver(t.Context(), []notify.Event{event(1), event(2)}, 7); err != nil {
		t.Fatal(err)
	}
	if got := line(t, r); got != `{"event":"missed","missed":7}`+"\n" {
		t.Errorf("got %q", got)
	}
	for n := 1; n <= 2; n++ {
		if got := line(t, r); got != string(event(n).JSON())+"\n" {
			t.Errorf("then %q", got)
		}
	}
}

func TestFormatHasWordsFor(t *testing.T) {
	fence := notify.Event{Kind: notify.Fenced}
	if (&FIFO{format: Keepalived}).Wants(fence) || !(&FIFO{format: JSON}).Wants(fence) || !(&FIFO{format: Keepalived}).Wants(event(1)) {
		t.Error("wrong")
	}
}
