package schema

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/textlint"
)

// parse returns the root of the text's one YAML document, or nil if there is none.
func parse(rep *report.Report, b []byte, reference string) *yaml.Node {
	if name, at, ok := textlint.ZeroWidthIndent(b); ok {
		reportZeroWidth(rep, at, name)
		return nil
	}
	dec := yaml.NewDecoder(bytes.NewReader(b))
	var doc, next yaml.Node
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) || err == nil && len(doc.Content) == 0 {
		rep.Error("", "the file is empty", "start from the example in "+reference)
		return nil
	} else if err != nil {
		reportSyntax(rep, b, err)
		return nil
	}
	if err := dec.Decode(&next); err == nil {
		rep.ErrorAt(positionOf(&next), "", "a second document begins", "keep one, and remove the line ---")
	} else if !errors.Is(err, io.EOF) {
		reportSyntax(rep, b, err)
	}
	return doc.Content[0]
}

func reportZeroWidth(rep *report.Report, at report.Position, name string) {
	rep.ErrorAt(at, "", name+" stands here", "retype the line")
}

// yamlError splits an error of the YAML library, which has no type for syntax errors.
var yamlError = regexp.MustCompile(`(?s)^yaml: (?:line (\d+): )?(.*)$`)

// reportSyntax reports where the text stops being YAML, and the likely cause.
func reportSyntax(rep *report.Report, b []byte, err error) {
	if fence, at, ok := textlint.CodeFence(b); ok {
		rep.ErrorAt(at, "", "a Markdown code fence ("+fence+") is in the file", "remove the lines with "+fence+", and any text around them")
		return
	}
	if name, at, ok := textlint.ZeroWidthSeparator(b); ok {
		reportZeroWidth(rep, at, name)
		return
	}
	at, what := report.Position{Line: validLines(b) + 1}, err.Error()
	if m := yamlError.FindStringSubmatch(what); m != nil {
		if n, err := strconv.Atoi(m[1]); err == nil && at.Line == 1 {
			at.Line = max(n, 1)
		}
		what = m[2]
	}
	hint := "check the indentation, the colons, the quotes and the brackets here and just above"
	if strings.HasPrefix(what, "unknown anchor") {
		what, hint = "an alias (*) is not supported", "write the value out, in quotes if it begins with *"
	} else if m, ok := textlint.TabIndent(b); ok {
		at, hint = m, "indent with spaces: YAML allows no tabs"
	} else if m, ok := textlint.NoBreakSeparator(b); ok {
		at, hint = m, "a no-break space stands here; type an ordinary one"
	}
	rep.ErrorAt(at, "", "not YAML: "+what, hint)
}

// maxLinesBack limits how far validLines searches back from the line at which the parser stopped.
const maxLinesBack = 100

// validLines returns how many leading lines are valid YAML by themselves, or 0 if it cannot find
// out. The parser's own line number is that of the enclosing mapping, which is often line 1. But
// the parser reads no further than it must, so the wrong line is among the last that it read.
func validLines(b []byte) int {
	lines := &lineReader{rest: b}
	for dec := yaml.NewDecoder(lines); ; {
		var n yaml.Node
		if err := dec.Decode(&n); err != nil {
			break
		}
	}
	end := len(b) - len(lines.rest)
	for range min(maxLinesBack, maxBytesReparsed/(end+1)) { // Each try parses the text again.
		if end = bytes.LastIndexByte(b[:max(end-1, 0)], '\n') + 1; isYAML(b[:end]) {
			return bytes.Count(b[:end], []byte("\n"))
		}
	}
	return 0
}

// maxBytesReparsed limits the work of validLines on a large text.
const maxBytesReparsed = 32 << 20

func isYAML(b []byte) bool {
	dec := yaml.NewDecoder(bytes.NewReader(b))
	for {
		var n yaml.Node
		if err := dec.Decode(&n); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// lineReader returns at most one line from each Read.
type lineReader struct{ rest []byte }

func (r *lineReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		return 0, io.EOF
	}
	line, _, _ := bytes.Cut(r.rest, []byte("\n"))
	n := copy(p, r.rest[:min(len(line)+1, len(r.rest))])
	r.rest = r.rest[n:]
	return n, nil
}
