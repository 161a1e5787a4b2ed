package input

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestPipesAndDevices(t *testing.T) {
	const short, long = 10 * time.Millisecond, time.Minute
	pipe := func() string {
		path := filepath.Join(t.TempDir(), "pipe")
		if err := syscall.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	written, silent := pipe(), pipe()
	go os.WriteFile(written, []byte("text"), 0)
	writer, err := os.OpenFile(silent, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	for _, row := range []struct {
		path           string
		toOpen, toRead time.Duration
		want           string
	}{
		{written, long, long, `"text" <nil>`},
		{pipe(), short, long, "no process writes to it"},
		{silent, long, short, "its data did not end within 10ms"},
		{"/dev/zero", long, long, "too large: the limit is 1 MiB"},
	} {
		b, err := read(row.path, 1<<20, row.toOpen, row.toRead)
		if got := fmt.Sprintf("%.4q %v", b, err); !strings.HasSuffix(got, row.want) {
			t.Errorf("got %s, want %s", got, row.want)
		}
	}
}
