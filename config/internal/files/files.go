// Package files reads the files and environment variables that a configuration names: secrets,
// certificates and HTTP headers.
//
// It reports those that are missing, exposed or malformed, at the path of the key that names them.
// No message contains their content. The package does not know which of them a node needs.
package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// MaxBytes is the size of the largest secret or certificate file. A system's CA bundle must fit.
const MaxBytes = 1 << 20

// Options configures a [Reader].
type Options struct {
	// Severity applies to a file or variable that cannot be used.
	Severity report.Severity
	// Protected returns an error if other users can change a file. It may be nil.
	Protected func(file string) error
	// Kept has contents from an earlier read, which override the present ones. It may be nil.
	Kept *Contents
	// Read receives every content that is used. It may be nil.
	Read *Contents
}

// Reader reads the files and variables of one configuration.
type Reader struct {
	rep *report.Report
	o   Options
}

// NewReader returns a Reader that adds its problems to rep.
func NewReader(rep *report.Report, o Options) *Reader { return &Reader{rep, o} }

// Public reads a file that is not secret. It returns nil if no file is named or it cannot be read.
func (r *Reader) Public(path, file string) []byte {
	b, _, _ := r.read(path, file)
	return b
}

// Private reads a file that other users must not access. It returns false if no file is named or it
// cannot be read.
func (r *Reader) Private(path, file string) ([]byte, bool) {
	b, mode, ok := r.read(path, file)
	if ok && mode.Perm()&0o007 != 0 {
		what := fmt.Sprintf("every user of the machine may use the file (%04o)", mode.Perm())
		r.rep.Add(r.o.Severity, path, problem.PathExposed, problem.OfPath(problem.PathExposed, what, file, "chmod", "o="))
	}
	return b, ok
}

// Variable reads an environment variable. It returns false if the variable is not set.
func (r *Reader) Variable(path, env string) (string, bool) {
	v, ok := r.o.Kept.variable(env)
	if !ok {
		v, ok = os.LookupEnv(env)
	}
	if !ok {
		r.unusable(path, "the variable is not set", "set it in the daemon's environment")
		return "", false
	}
	r.o.Read.addVariable(env, v)
	return v, true
}

// ValidateSecret requires one line of at most longest bytes, and warns of a blank at either end.
// Messages call the secret by name, such as "the password".
func (r *Reader) ValidateSecret(path, name, text string, longest int) {
	switch {
	case text == "":
		r.unusable(path, name+" is empty", "write it there")
	case strings.ContainsAny(text, "\r\n\x00"):
		r.unusable(path, name+" has several lines", "leave only "+name+" there")
	case len(text) > longest:
		r.unusable(path, fmt.Sprintf("%s has more than %d bytes", name, longest), "shorten it there and on the device")
	case strings.Trim(text, " \t") != text:
		r.rep.Warn(path, name+" begins or ends with a blank", "remove it, unless it is meant")
	}
}

// Header is one line of a headers file. Its value may be a secret.
type Header struct{ Name, Value string }

// Headers reads a private file of "Name: value" lines. It skips empty lines and those that begin
// with #.
func (r *Reader) Headers(path, file string) []Header {
	b, ok := r.Private(path, file)
	if !ok {
		return nil
	}
	var hs []Header
	for i, line := range strings.Split(string(b), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, value, ok := strings.Cut(line, ":")
		if !ok || !isHeaderName(name) || strings.ContainsFunc(value, func(c rune) bool { return c < ' ' && c != '\t' || c == '\x7f' }) {
			r.unusable(path, fmt.Sprintf("line %d of the file is not a header", i+1), "write Name: value")
			continue
		}
		hs = append(hs, Header{Name: name, Value: strings.TrimSpace(value)})
	}
	if len(hs) == 0 {
		r.unusable(path, "the file has no header", "write Name: value, or remove the key")
	}
	return hs
}

// isHeaderName reports whether a text is the name of a header (RFC 9110 §5.6.2).
func isHeaderName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(c rune) bool {
		return c <= ' ' || c > '~' || strings.ContainsRune("\"(),/:;<=>?@[\\]{}", c)
	})
}

// read returns a file's content and mode. It returns false if no file is named, the key has an
// error, or the file cannot be read.
func (r *Reader) read(path, file string) ([]byte, fs.FileMode, bool) {
	if file == "" || r.rep.HasError(path) {
		return nil, 0, false
	}
	if b, kept := r.o.Kept.file(file); kept {
		r.o.Read.addFile(file, b)
		return b, 0o600, true
	}
	info, err := os.Stat(file) // Stat comes first, because opening a pipe would block.
	switch {
	case err != nil:
		r.unusable(path, Cause(err), remedy(err, "put the file there, or correct the path"))
		return nil, 0, false
	case !info.Mode().IsRegular():
		r.unusable(path, "is not a regular file", "correct the path")
		return nil, 0, false
	case info.Size() > MaxBytes:
		r.unusable(path, fmt.Sprintf("the file has %d bytes, more than %d", info.Size(), MaxBytes), "correct the path")
		return nil, 0, false
	}
	f, err := os.Open(file)
	if err != nil {
		r.unusable(path, Cause(err), remedy(err, "see the file"))
		return nil, 0, false
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxBytes))
	if err != nil {
		r.unusable(path, Cause(err), "see the file")
		return nil, 0, false
	}
	if b, err = input.Decode(b); err != nil {
		r.unusable(path, "the file is damaged UTF-16 text", "save it as UTF-8")
		return nil, 0, false
	}
	b = slices.Clip(b)
	if r.o.Protected != nil {
		r.rep.Add(r.o.Severity, path, problem.PathExposed, r.o.Protected(file))
	}
	r.o.Read.addFile(file, b)
	return b, info.Mode(), true
}

func (r *Reader) unusable(path, what, hint string) { r.rep.Unusable(r.o.Severity, path, what, hint) }

// remedy returns the advice for an unreadable file. A lack of permission has advice of its own.
func remedy(err error, otherwise string) string {
	if errors.Is(err, fs.ErrPermission) {
		return "run this as root, or let the daemon's user read it"
	}
	return otherwise
}

// Cause returns the text of a file system error without the file's path, which the key already
// identifies.
func Cause(err error) string {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err.Error()
	}
	return err.Error()
}
