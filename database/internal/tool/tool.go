// Package tool runs programs whose output may quote a server's log, its statements or its rows. It
// keeps that output out of error messages, and knows no kind of server.
package tool

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/text/mask"
)

// causes are the system's words for the usual failures. They hold no data.
var causes = regexp.MustCompile(`No space left on device|Disk quota exceeded|Read-only file system|Input/output error|Permission denied|` +
	`No such file or directory|Too many open files|Cannot allocate memory|Address already in use|Connection refused|command not found`)

// Run fails unless the program ends with status 0. The last line of its output is attached to the
// error as private text. The error itself has that line only if harmless matches it; harmless may be nil.
// The program's reads and writes count as an advance of the work that ctx belongs to.
func Run(ctx context.Context, c proc.Command, harmless *regexp.Regexp, secrets ...string) error {
	var group atomic.Int64
	last := &Lines{}
	if lines, is := c.Tee.(*Lines); is {
		last = lines
	}
	c.Quiet, c.Tee, c.Started = true, last, func(id int) { group.Store(int64(id)) }
	stop := gauge.Watch(ctx, func() uint64 { return gauge.GroupWork(int(group.Load())) })
	r, err := proc.Run(ctx, c)
	stop()
	if err == nil && r.Code == 0 {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("status %d", r.Code)
	}
	line := mask.Secrets(last.last(), secrets)
	if harmless != nil && harmless.MatchString(line) {
		return fmt.Errorf("%w: %s", err, line)
	}
	if cause := causes.FindString(line); cause != "" {
		err = fmt.Errorf("%w: %s", err, cause)
	}
	return private.Attach(err, private.New(line))
}

// Control runs systemctl, or the operator's program in its place. It may leave the server behind.
func Control(ctx context.Context, program string, args ...string) error {
	path, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	var harmless *regexp.Regexp
	if program == "systemctl" { // it points to the server's journal, and doesn't quote it
		harmless = anyLine
	}
	if err := Run(ctx, proc.Command{Path: path, Args: args, Env: proc.Env(), KeepChildren: true}, harmless); err != nil {
		return fmt.Errorf("%s %s: %w", filepath.Base(path), args[0], err)
	}
	return nil
}

var anyLine = regexp.MustCompile(`.`)

// Lines takes a program's output as [proc.Command.Tee]. It keeps the end, however long the output is.
type Lines struct {
	// Each gets every whole line. It may be nil.
	Each func(line string)
	// Fault is for a program that tidies up aloud after it has failed. The first line that matches
	// takes the place of the last one. It may be nil.
	Fault *regexp.Regexp

	mu      sync.Mutex
	end     []byte
	pending int // bytes at the end that Each has not got
	fault   string
}

// kept is how many bytes of the end are kept.
const kept = 8 << 10

func (l *Lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = append(l.end, b...)
	rest := l.end[len(l.end)-len(b)-l.pending:]
	for {
		line, after, whole := bytes.Cut(rest, []byte("\n"))
		if !whole {
			break
		}
		if l.Each != nil {
			l.Each(string(line))
		}
		if l.Fault != nil && l.fault == "" && l.Fault.Match(line) {
			l.fault = string(line)
		}
		rest = after
	}
	l.end, l.pending = l.end[max(0, len(l.end)-kept):], min(len(rest), kept)
	return len(b), nil
}

func (l *Lines) last() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(l.fault, proc.Result{Output: l.end}.LastLine())
}
