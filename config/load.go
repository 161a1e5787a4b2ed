package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/schema"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// MaxBytes is the size of the largest file that is read.
const MaxBytes = 4 << 20

// Files selects how to treat the files that a configuration names: secrets, certificates and hooks.
type Files int

const (
	// SkipFiles reads none of them. Secrets stay empty.
	SkipFiles Files = iota
	// WarnFiles reads them, and a missing one is a warning. It suits a computer that may not be one
	// of the nodes.
	WarnFiles
	// NeedFiles reads them, and a missing one is an error. It suits a node that is about to run.
	NeedFiles
)

// Options says for which node a file is read, and how thoroughly. A nil function is skipped.
type Options struct {
	// Node is the node that reads the file. It must be listed there, and only the files that it
	// needs are read. If Node is empty, the files of all nodes are read.
	Node  string
	Files Files
	// CheckAgent asks a fence agent to validate its options. It is not called with SkipFiles.
	CheckAgent func(Agent) []AgentProblem
	// AgentTime returns how long an agent may take to power off, according to its metadata and
	// options. Zero means unknown.
	AgentTime func(Agent) time.Duration
	// CheckDevice, CheckProbe and CheckNotify build a part of the daemon without contacting
	// anything, and return why it cannot work. The parts are a fence device other than an agent, a
	// group's health check, and a notifier. An error about one key is a [KeyError].
	CheckDevice func(Device) error
	CheckProbe  func(group string, c Check) error
	// CheckServerProbe is CheckProbe for the checks of real servers.
	CheckServerProbe func(ServerCheck) error
	CheckNotify      func(Notify) error
	// CheckService compares an item of a group's list with this machine, and ServiceTimeouts returns
	// the time-outs that a resource agent advises. They are called only for the groups that Node may
	// hold, and not with SkipFiles.
	CheckService    func(service.Spec, service.List) []service.Finding
	ServiceTimeouts func(service.Agent) (service.Timing, error)
	// OwnPaths are the daemon's file and directories. No group may mount a file system over them.
	OwnPaths []string
	// CheckStart returns why a script cannot start. Unless MustStart is set that is a warning, so
	// that one broken script does not keep the daemon from starting.
	CheckStart func(path string) error
	MustStart  bool
	// Machine is used only together with Node, because its answers hold for no other node.
	Machine Machine
	// Kept has the contents of files and variables from an earlier read. They override the present
	// contents; anything that Kept lacks is read.
	Kept *Texts
	// Read receives the contents of files and variables. It may be nil.
	Read *Texts
	// Apart receives, by group, the errors that exclude only that group from this node, such as a
	// missing interface or a program that others may change. If it is nil, these errors refuse the
	// file like any other.
	Apart map[string]Errors
}

// Machine answers questions about the node's computer. Each function returns an error if its
// condition does not hold, and a nil function is skipped. An error that wraps an api.Problem
// supplies its code and remedy; any other is shown whole.
type Machine struct {
	// User requires that a user exists.
	User func(name string) error
	// Program requires that only root and the program's user can change it. The user "" is the
	// daemon's.
	Program func(path, user string) error
	// Interface requires that an interface exists.
	Interface func(name string) error
	// File requires that only root and the daemon's user can change a secret or a certificate.
	File func(path string) error
	// Certificate requires that a certificate matches its key, its authority and the node. The
	// section is the path of the mapping that names the files.
	Certificate func(section string, t TLS) error
	// Doubtful returns a warning about a certificate that is otherwise valid.
	Doubtful func(section string, t TLS) error
}

// Texts holds the contents of the files and variables that a configuration names. Most of them are
// secrets.
type Texts struct {
	Files     map[string][]byte `json:"Files"` // by path
	Variables map[string]string `json:"Variables"`
}

// Format hides the contents from every verb of fmt.
func (Texts) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, hidden) }

// LogValue hides the contents from a log, which may write JSON.
func (Texts) LogValue() slog.Value { return slog.StringValue(hidden) }

// Load reads the file at a path. It returns mistakes in the file as [Errors]; any other error means
// that the file cannot be read.
func Load(path string, o Options) (Config, error) {
	b, err := Read(path)
	if err != nil {
		return Config{}, err
	}
	return Parse(path, b, o)
}

// ErrUnread is in the error of [Read] and [Load] when the file itself can't be read.
var ErrUnread = errors.New("configuration")

// Read returns the text of the file at a path. Of an oversized file it returns only enough for
// [Parse] to refuse it.
func Read(path string) ([]byte, error) {
	b, err := input.Read(path, MaxBytes)
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return b, nil // Decoding could shrink the truncated text below the limit.
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnread, err)
	}
	if text, err := input.Decode(b); err == nil {
		return text, nil
	}
	return b, nil // Parse refuses it.
}

// Parse reads a file from memory; the name is for the messages. With SkipFiles it reads nothing
// else. The error, if any, is [Errors].
func Parse(name string, b []byte, o Options) (Config, error) {
	rep := new(report.Report)
	c, ok := decode(rep, name, b)
	if ok {
		validateConfig(rep, &c, o)
		ok = validateOwnNode(rep, &c, o.Node)
	}
	if ok && o.Files != SkipFiles {
		for group, entries := range resolveConfig(newResolver(rep, o), &c) {
			o.Apart[group] = toProblems(name, entries)
		}
	}
	c.Warnings = inOrder(toProblems(name, rep.Entries(report.Warning)))
	if errs := toProblems(name, rep.Entries(report.Error)); len(errs) > 0 {
		return Config{Warnings: c.Warnings}, Errors(inOrder(errs))
	}
	return c, nil
}

// NodeNames lists the nodes of a file, so that a node can find its own name before it calls
// [Parse]. It reports no mistakes: a file without a readable list of nodes has no names.
func NodeNames(b []byte) (names []string) {
	if text, ok := textOf(new(report.Report), "", b); ok {
		return schema.Names(text, "cluster", "nodes")
	}
	return nil
}

// Merge returns a file's text with the entries of more added to its mappings, so that [Parse] can
// try a change. The layout is not kept. If either text is not YAML, it returns the first.
func Merge(text, more []byte) []byte { return schema.Merge(text, more) }

// decode returns false if the file has nothing to validate.
func decode(rep *report.Report, name string, b []byte) (Config, bool) {
	if text, ok := textOf(rep, name, b); ok {
		return schema.Decode[Config](rep, text, hints)
	}
	return Config{}, false
}

var keepalivedBlock = regexp.MustCompile(`(?m)^(global_defs|vrrp_instance\s+\S+)\s*\{`)

// textOf converts a file to UTF-8. It refuses one that is clearly not a configuration of solevip.
func textOf(rep *report.Report, name string, b []byte) ([]byte, bool) {
	if len(b) > MaxBytes {
		rep.Error("", fmt.Sprintf("the file is larger than the limit of %d MiB", MaxBytes>>20), "is this the right file?")
		return nil, false
	}
	b, err := input.Decode(b)
	bad := slices.IndexFunc(bytes.Split(b, []byte("\n")), func(line []byte) bool {
		return !utf8.Valid(line) || slices.Contains(line, 0)
	})
	if err != nil || bad >= 0 {
		rep.ErrorAt(report.Position{Line: max(bad, 0) + 1}, "", "the file is not UTF-8 text", "save it as UTF-8")
		return nil, false
	}
	if keepalivedBlock.Match(b) {
		rep.Error("", "this is a configuration of keepalived", "convert it: "+problem.Solevip("import", name, "-f", "solevip.yaml"))
		return nil, false
	}
	return b, true
}
