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
)

// parse returns the root of the text's one YAML document, or nil if there is none.
func parse(rep *report.Report, b []byte, reference string) *yaml.Node {
	dec := yaml.NewDecoder(bytes.NewReader(b))
	var doc, next yaml.Node
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) || err == nil && len(doc.Content) == 0 {
		rep.Error("", "the file is empty", "start from the example in "+reference)
		return nil
	} else if err != nil {
		reportSyntax(rep, err)
		return nil
	}
	if err := dec.Decode(&next); err == nil {
		rep.ErrorAt(positionOf(&next), "", "a second document begins", "keep one, and remove the line ---")
	} else if !errors.Is(err, io.EOF) {
		reportSyntax(rep, err)
	}
	return doc.Content[0]
}

// yamlError splits an error of the YAML library, which has no type for syntax errors.
var yamlError = regexp.MustCompile(`(?s)^yaml: (?:line (\d+): )?(.*)$`)

// reportSyntax reports an error of the YAML library. Its line is often the first one of the
// enclosing mapping or list, and it names none for the file's first line.
func reportSyntax(rep *report.Report, err error) {
	at, what := report.Position{Line: 1}, err.Error()
	if m := yamlError.FindStringSubmatch(what); m != nil {
		line, _ := strconv.Atoi(m[1])
		at.Line, what = max(line, 1), m[2]
	}
	hint := "check the indentation (no tabs), the colons, the quotes and the brackets from this line on"
	if strings.HasPrefix(what, "unknown anchor") {
		what, hint = "an alias (*) is not supported", "write the value out, in quotes if it begins with *"
	}
	rep.ErrorAt(at, "", "not YAML: "+what, hint)
}
