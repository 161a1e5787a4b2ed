package proc

import (
	"bytes"
	"errors"
	"testing"
	"time"
)

// writerFunc is a writer that a test defines.
type writerFunc func(p []byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

// A copy of a database goes to a network that may be slower than the program that makes it.
func TestSlowWriterGetsAllOutput(t *testing.T) {
	const size = 60000 // more than one read takes, and less than a pipe holds
	var got bytes.Buffer
	slow := writerFunc(func(p []byte) (int, error) {
		if got.Len() == 0 {
			time.Sleep(3 * outputGrace)
		}
		return got.Write(p)
	})
	res, err := Run(t.Context(), Command{Path: program(t, "head -c 60000 /dev/zero"), Env: Env(), Stdout: slow})
	if err != nil || res.Code != 0 || got.Len() != size {
		t.Errorf("got %d of %d bytes, exit status %d, %v", got.Len(), size, res.Code, err)
	}
}

func TestWriterThatFailsIsAnError(t *testing.T) {
	full := errors.New("disk is full")
	failing := writerFunc(func([]byte) (int, error) { return 0, full })
	if _, err := Run(t.Context(), Command{Path: program(t, "echo once"), Env: Env(), Stdout: failing}); !errors.Is(err, full) {
		t.Errorf("a program that has ended: %v", err)
	}
	if _, err := Run(t.Context(), Command{Path: program(t, "exec yes"), Env: Env(), Stdout: failing}); err == nil {
		t.Error("a program that goes on writing: no error")
	}
}
