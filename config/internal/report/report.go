// Package report collects the errors and warnings about one configuration file, each with its key
// and position.
//
// A key is named by its path, such as groups.web.instances[0].vrid. The decoder marks where each
// key is. Validators then ask whether a key is present or already wrong, so that one mistake yields
// one problem. The package judges no value, and does not sort or print.
package report

import (
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// MaxText limits each text of a problem, in bytes. A text may quote a value of any length.
const MaxText = 2048

// Position is a place in the file. Both numbers count from 1; column 0 means the whole line.
type Position struct{ Line, Column int }

// Severity says whether a problem makes the file invalid.
type Severity int

// The severities.
const (
	Error   Severity = iota // the file is refused
	Warning                 // the file is accepted
)

// Entry is a problem and its place in the file.
type Entry struct {
	Position
	Key string
	// Group is the group that contains Key, or "". Section is the first key below that group, or
	// else the top-level key.
	Group, Section string
	Err            error
	Code           problem.Code // applies unless Err carries a code of its own
}

// Report holds the keys and the problems of one file. The zero value is empty and ready to use.
type Report struct {
	positions map[string]Position // by path: of the value, or of the key if it has no value
	entries   [2][]Entry          // by severity, in the order in which they were added
	muted     map[string]bool
}

// Mark records that the file has a key, and where.
func (r *Report) Mark(path string, at Position) {
	if r.positions == nil {
		r.positions = map[string]Position{}
	}
	r.positions[path] = at
}

// Has reports whether the file has a key, with a valid value or not.
func (r *Report) Has(path string) bool {
	_, ok := r.positions[path]
	return ok
}

// HasError reports whether there is an error at a path or below it.
func (r *Report) HasError(path string) bool {
	for _, e := range r.entries[Error] {
		if within(e.Key, path) {
			return true
		}
	}
	return false
}

// Error adds a mistake in the file.
func (r *Report) Error(path, what, hint string) {
	r.addText(Error, path, problem.FileMistake, what, hint)
}

// ErrorAt adds a mistake at a position that no path leads to, such as the second of two equal keys.
func (r *Report) ErrorAt(at Position, path, what, hint string) {
	r.add(Error, at, path, problem.FileMistake, problem.Problem{Code: problem.FileMistake, What: what, Remedy: hint})
}

// Warn adds a warning about something that is allowed but doubtful.
func (r *Report) Warn(path, what, hint string) {
	r.addText(Warning, path, problem.FileDoubtful, what, hint)
}

// Unusable adds a problem with a file, program or variable that a key names.
func (r *Report) Unusable(s Severity, path, what, hint string) {
	r.addText(s, path, problem.PathUnusable, what, hint)
}

// Add adds err unless it is nil. The code applies unless err carries one of its own.
func (r *Report) Add(s Severity, path string, code problem.Code, err error) {
	if err != nil {
		r.add(s, r.position(path), path, code, err)
	}
}

// MuteFailedKeys drops all later problems at the keys that have an error now. The decoder calls it
// last: a key that it could not read holds a substitute, which is not worth a second message.
func (r *Report) MuteFailedKeys() {
	r.muted = map[string]bool{}
	for _, e := range r.entries[Error] {
		r.muted[e.Key] = e.Key != ""
	}
}

// DivertErrors calls f, and returns the errors that f added instead of keeping them. Warnings stay.
func (r *Report) DivertErrors(f func()) []Entry {
	before := r.Count(Error)
	f()
	added := slices.Clone(r.entries[Error][before:])
	r.entries[Error] = r.entries[Error][:before]
	return added
}

// Clean calls f. It reports whether f added no problem, and there is no error at path or below it.
func (r *Report) Clean(path string, f func()) bool {
	before := r.Count(Error) + r.Count(Warning)
	f()
	return r.Count(Error)+r.Count(Warning) == before && !r.HasError(path)
}

// Count returns the number of problems of a severity.
func (r *Report) Count(s Severity) int { return len(r.entries[s]) }

// Entries returns the problems of a severity, in the order in which they were added.
func (r *Report) Entries(s Severity) []Entry { return slices.Clone(r.entries[s]) }

func (r *Report) addText(s Severity, path string, code problem.Code, what, hint string) {
	r.Add(s, path, code, problem.Problem{Code: code, What: what, Remedy: hint})
}

func (r *Report) add(s Severity, at Position, path string, code problem.Code, err error) {
	if r.muted[path] {
		return
	}
	short := func(text string) string { return printable.Shorten(text, MaxText) }
	group, section := r.subject(path)
	r.entries[s] = append(r.entries[s], Entry{
		Position: at, Key: short(path), Group: short(group), Section: short(section), Err: err, Code: code,
	})
}

// position returns where a key is. For a missing key it returns where its nearest parent is.
func (r *Report) position(path string) Position {
	for {
		if at, ok := r.positions[path]; ok {
			return at
		}
		i := strings.LastIndexAny(path, ".[")
		if i < 0 {
			return Position{1, 1}
		}
		path = path[:i]
	}
}

// subject returns the group and the section of a path. It goes by depth alone, because a group or a
// node may have the name of a key.
func (r *Report) subject(path string) (group, section string) {
	section, rest := firstKey(path)
	if section != "groups" || rest == "" {
		return "", section
	}
	if group, rest = firstKey(rest); !r.Has(Join(section, group)) {
		return "", section // The name has a dot, which validation refuses.
	}
	section, _ = firstKey(rest)
	return group, section
}

// Join appends a key to a path.
func Join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

// firstKey splits a path after its first key.
func firstKey(path string) (key, rest string) {
	if i := strings.IndexAny(path, ".["); i >= 0 {
		return path[:i], path[i+1:]
	}
	return path, ""
}

// within reports whether a key is at a path or below it.
func within(key, path string) bool {
	return len(key) >= len(path) && key[:len(path)] == path &&
		(len(key) == len(path) || key[len(path)] == '.' || key[len(path)] == '[')
}
