// Package input reads files whose paths users give. A wrong path may lead to a named pipe that
// nobody writes to, or to a device without end; both cause an error that says so.
package input

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// ErrTooLarge is wrapped when a file has more bytes than its limit.
var ErrTooLarge = errors.New("the file is too large")

const (
	// openTimeout is how long a named pipe may be without a writer.
	openTimeout = 5 * time.Second
	// readTimeout is for all of a pipe's data. Its writer may ask for a passphrase first.
	readTimeout = time.Minute
	maxPEM      = 4 << 20
)

// Read reads a file or a pipe of at most limit bytes, which is a number of whole MiB. With
// [ErrTooLarge] it returns the first limit+1 bytes.
func Read(path string, limit int) ([]byte, error) { return read(path, limit, openTimeout, readTimeout) }

func read(path string, limit int, toOpen, toRead time.Duration) ([]byte, error) {
	f, err := open(path, toOpen)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_ = f.SetReadDeadline(time.Now().Add(toRead)) // regular files have none, and need none
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, fmt.Errorf("%s is a pipe or a device, and its data did not end within %v", path, toRead)
	case len(b) > limit:
		return b, fmt.Errorf("%s: %w: the limit is %d MiB", path, ErrTooLarge, limit>>20)
	}
	return b, err
}

func open(path string, timeout time.Duration) (*os.File, error) {
	if info, err := os.Stat(path); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		return os.Open(path)
	}
	type opened struct {
		*os.File
		error
	}
	done := make(chan opened, 1)
	go func() { // open(2) cannot be cancelled: without a writer this ends with the process
		f, err := os.Open(path)
		done <- opened{f, err}
	}()
	select {
	case o := <-done:
		return o.File, o.error
	case <-time.After(timeout):
		return nil, fmt.Errorf("%s is a named pipe, and no process writes to it", path)
	}
}

// IsSpecial reports whether a path leads to something other than a regular file.
func IsSpecial(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// PEM reads certificates or a key. They are read more than once, so a pipe is refused.
func PEM(path string) ([]byte, error) {
	if IsSpecial(path) {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	b, err := Read(path, maxPEM)
	if err != nil {
		return nil, err
	}
	if b, err = DecodePEM(b); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}
