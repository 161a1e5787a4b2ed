package health

import (
	"context"
	"regexp"
	"strconv"
	"strings"
)

// TrackFile is a [File] as keepalived reads its track_file: what isn't a number says 0, as an empty file does, which each file is for a
// moment when somebody writes to it. With a weight, a product of -254 or less is a fault.
type TrackFile struct {
	Path   string
	Weight int
}

func (p TrackFile) Probe(ctx context.Context) error {
	n, err := p.Count(ctx)
	if err == nil && n != 0 {
		err = no("%s contains %d", p.Path, n)
	}
	return err
}

// Count reads the number. What can't be read says 0, too.
func (p TrackFile) Count(context.Context) (int, error) {
	text, _ := File{p.Path}.read()
	n := leading(text)
	if n*p.Weight <= -mostCount {
		return 0, fatal{no("%s contains %d, which is a fault", p.Path, n)}
	}
	return n, nil
}

// fatal is an answer that is a fault whatever the check's weight.
type fatal struct{ error }

func (f fatal) Unwrap() error { return f.error }

var numeral = regexp.MustCompile(`^([+-]?)(0[xX][0-9a-fA-F]+|0[0-7]*|[1-9][0-9]*)`)

// leading is the number that a text begins with, as C's strtol reads it in base 0: octal after a 0, hexadecimal after 0x; else 0.
func leading(text string) int {
	digits := numeral.FindString(strings.TrimLeft(text, " \t\n\v\f\r"))
	n, _ := strconv.ParseInt(digits, 0, 64) // out of range: the nearest; nothing: 0
	return int(min(max(n, -mostCount), mostCount))
}
