package tool

import (
	"bytes"
	"sync"

	"github.com/solevip/solevip/proc"
)

// Lines takes a program's output as [proc.Command.Tee]. It keeps the end, however long the output is.
type Lines struct {
	// Each gets every whole line. It may be nil.
	Each func(line string)

	mu      sync.Mutex
	end     []byte
	pending int // bytes at the end that Each has not got
}

// kept is how many bytes of the end are kept.
const kept = 8 << 10

func (l *Lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = append(l.end, b...)
	rest := l.end[len(l.end)-len(b)-l.pending:]
	for l.Each != nil {
		line, after, whole := bytes.Cut(rest, []byte("\n"))
		if !whole {
			break
		}
		l.Each(string(line))
		rest = after
	}
	l.end, l.pending = l.end[max(0, len(l.end)-kept):], min(len(rest), kept)
	return len(b), nil
}

func (l *Lines) last() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return proc.Result{Output: l.end}.LastLine()
}
