// Package journal writes lines as systemd's journal reads them from a service's standard error:
// each begins with its syslog priority (sd-daemon(3)). It doesn't speak the journal's own protocol.
package journal

import (
	"bytes"
	"io"
)

// Priority is the beginning of a line, which the journal takes off.
type Priority string

// The priorities of syslog(3) that solevip uses.
const (
	Error   Priority = "<3>"
	Warning Priority = "<4>"
	Info    Priority = "<6>"
	Debug   Priority = "<7>"
)

// Mark gives every line of a text this priority. The empty priority leaves the text as it is.
func (p Priority) Mark(text []byte) []byte {
	var out []byte
	for line := range bytes.Lines(text) {
		out = append(append(out, p...), line...)
	}
	return out
}

// Writer marks what is written to w. Each write must begin at the beginning of a line.
func (p Priority) Writer(w io.Writer) io.Writer { return marker{p, w} }

type marker struct {
	priority Priority
	to       io.Writer
}

func (m marker) Write(text []byte) (int, error) {
	if _, err := m.to.Write(m.priority.Mark(text)); err != nil {
		return 0, err
	}
	return len(text), nil
}
