package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/internal/input"
	"github.com/solevip/solevip/internal/printable"
	"github.com/solevip/solevip/internal/problem"
)

// MaxBytes is the size of the largest file that is read.
const MaxBytes = 4 << 20

// maxMessage bounds each part of a problem, in bytes: it may quote a value of any length.
const maxMessage = 2048

// mark is a place in the file.
type mark struct{ line, column int }

// document is a file on its way to becoming a Config: where everything stands, and what was
// found wrong so far.
type document struct {
	file     string
	marks    map[string]mark // by path: where the value stands, or the key of one that has none
	wrongs   []Problem
	warnings []Problem
	// misread are the keys whose values have a wrong shape: the checks say no more about these.
	misread map[string]bool
}

// where finds the place of a path or, for one that isn't in the file, of the nearest that is.
func (d *document) where(path string) mark {
	for {
		if m, ok := d.marks[path]; ok {
			return m
		}
		i := strings.LastIndexAny(path, ".[")
		if i < 0 {
			return mark{1, 1}
		}
		path = path[:i]
	}
}

// mentions reports whether the file has a key, rightly or wrongly filled.
func (d *document) mentions(path string) bool {
	_, ok := d.marks[path]
	return ok
}

func (d *document) problem(m mark, path, what, hint string) Problem {
	return d.placed(m, path, Problem{Code: problem.FileMistake, What: what, Hint: hint})
}

// placed gives a problem its place in the file, and bounds its size.
func (d *document) placed(m mark, path string, p Problem) Problem {
	short := func(text string) string { return printable.Shorten(text, maxMessage) }
	if len(p.Hint) > maxMessage { // half a command must not be pasted
		p.Command, p.Fix = "", nil
	}
	group, section := d.partOf(path)
	p.File, p.Line, p.Column, p.Group, p.Section = d.file, m.line, m.column, short(group), Section(short(section))
	p.Key, p.What, p.Hint = short(path), short(p.What), short(p.Hint)
	return p
}

// partOf is the group and the section of a path. Only the position of a key counts, since a group
// or a node may have a key's name.
func (d *document) partOf(path string) (group, section string) {
	section, rest := firstKey(path)
	if section != "groups" || rest == "" {
		return "", section
	}
	if group, rest = firstKey(rest); !d.mentions(join("groups", group)) { // a name with a dot, which is refused
		return "", section
	}
	section, _ = firstKey(rest)
	return group, section
}

// firstKey splits a path behind its first key.
func firstKey(path string) (key, rest string) {
	if i := strings.IndexAny(path, ".["); i >= 0 {
		return path[:i], path[i+1:]
	}
	return path, ""
}

// note adds a problem at a path to the mistakes or to the warnings.
func (d *document) note(to *[]Problem, path string, p Problem) {
	if !d.misread[path] {
		*to = append(*to, d.placed(d.where(path), path, p))
	}
}

// wrong notes a mistake at a path.
func (d *document) wrong(path, what, hint string) {
	d.note(&d.wrongs, path, Problem{Code: problem.FileMistake, What: what, Hint: hint})
}

// wrongAt notes a mistake at a place that has no path of its own.
func (d *document) wrongAt(n *yaml.Node, path, what, hint string) {
	d.wrongs = append(d.wrongs, d.problem(mark{n.Line, n.Column}, path, what, hint))
}

// doubt notes something that is allowed and yet doubtful.
func (d *document) doubt(path, what, hint string) {
	d.note(&d.warnings, path, Problem{Code: problem.FileDoubtful, What: what, Hint: hint})
}

// parse reads the one YAML document of a file; nil when there is none to look at.
func (d *document) parse(b []byte) *yaml.Node {
	if len(b) > MaxBytes {
		d.wrong("", fmt.Sprintf("the file is larger than the limit of %d MiB", MaxBytes>>20), "is this the right file?")
		return nil
	}
	b = input.Decoded(b)
	if m, ok := notText(b); ok {
		d.wrongs = append(d.wrongs, d.problem(m, "", "the file is not UTF-8 text", "save it as UTF-8"))
		return nil
	}
	if keepalivedBlock.Match(b) {
		d.wrong("", "this is a configuration of keepalived", "convert it: "+problem.Solevip("import", d.file, "-f", "solevip.yaml"))
		return nil
	}
	if p, ok := d.zeroWidth(b, inIndentation); ok {
		d.wrongs = append(d.wrongs, p)
		return nil
	}
	dec := yaml.NewDecoder(bytes.NewReader(b))
	var doc, next yaml.Node
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) || err == nil && len(doc.Content) == 0 {
		d.wrong("", "the file is empty", "start from the example in docs/configuration.md")
		return nil
	} else if err != nil {
		d.wrongs = append(d.wrongs, d.syntax(b, err))
		return nil
	}
	if err := dec.Decode(&next); err == nil {
		d.wrongAt(&next, "", "a second document begins", "keep one, and remove the line ---")
	} else if !errors.Is(err, io.EOF) {
		d.wrongs = append(d.wrongs, d.syntax(b, err))
	}
	return doc.Content[0]
}

var keepalivedBlock = regexp.MustCompile(`(?m)^(global_defs|vrrp_instance\s+\S+)\s*\{`)

var yamlError = regexp.MustCompile(`(?s)^yaml: (?:line (\d+): )?(.*)$`)

// syntax tells where the text stops being YAML.
func (d *document) syntax(b []byte, err error) Problem {
	if p, ok := d.pasted(b); ok {
		return p
	}
	at, what := mark{line: lastYAML(b) + 1}, err.Error()
	if m := yamlError.FindStringSubmatch(what); m != nil {
		if n, err := strconv.Atoi(m[1]); err == nil && at.line == 1 {
			at.line = max(n, 1)
		}
		what = m[2]
	}
	hint := "check the indentation, the colons, the quotes and the brackets here and just above"
	if strings.HasPrefix(what, "unknown anchor") {
		what, hint = "an alias (*) is not supported", "write the value out, in quotes if it begins with *"
	} else if m, ok := tabbed(b); ok {
		at, hint = m, "indent with spaces: YAML allows no tabs"
	} else if m, ok := noBreak(b); ok {
		at, hint = m, "a no-break space stands here; type an ordinary one"
	}
	return d.problem(at, "", "not YAML: "+what, hint)
}

// maxLinesBack is how many lines before the one at which the parser gave up are looked at.
const maxLinesBack = 100

// lastYAML is the number of lines, from the first on, that are YAML by themselves; 0 when it isn't found. The parser's own
// word is about where the mapping began that it could not go on with, which is the file's first line for much of what
// can go wrong. It reads no further than it must, so the line is among the last that it asked for.
func lastYAML(b []byte) int {
	lines := &byLine{rest: b}
	for dec := yaml.NewDecoder(lines); ; {
		var n yaml.Node
		if err := dec.Decode(&n); err != nil {
			break
		}
	}
	end := len(b) - len(lines.rest)
	for range min(maxLinesBack, 8*MaxBytes/(end+1)) { // each try parses the file again
		if end = bytes.LastIndexByte(b[:max(end-1, 0)], '\n') + 1; isYAML(b[:end]) {
			return bytes.Count(b[:end], []byte("\n"))
		}
	}
	return 0
}

func isYAML(b []byte) bool {
	dec := yaml.NewDecoder(bytes.NewReader(b))
	for {
		var n yaml.Node
		if err := dec.Decode(&n); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// byLine is a reader that hands out at most one line at a time.
type byLine struct{ rest []byte }

func (r *byLine) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	line, _, _ := bytes.Cut(r.rest, []byte("\n"))
	n := copy(p, r.rest[:min(len(line)+1, len(r.rest))])
	r.rest = r.rest[n:]
	return n, nil
}

// notText finds the first byte that is not UTF-8 text.
func notText(b []byte) (mark, bool) {
	m := mark{1, 1}
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		if r == utf8.RuneError && n == 1 || r == 0 {
			return m, true
		}
		m.column++
		if r == '\n' {
			m = mark{m.line + 1, 1}
		}
		b = b[n:]
	}
	return m, false
}

// tabbed finds the first line that is indented with a tab.
func tabbed(b []byte) (mark, bool) {
	for i, line := range strings.Split(string(b), "\n") {
		indent := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		if tab := strings.IndexByte(indent, '\t'); tab >= 0 && len(indent) < len(line) {
			return mark{i + 1, tab + 1}, true
		}
	}
	return mark{}, false
}
