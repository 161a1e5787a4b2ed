package tool

import (
	"bytes"
	"cmp"
	"regexp"
	"sync"

	"github.com/solevip/solevip/proc"
)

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
