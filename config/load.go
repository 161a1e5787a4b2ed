package config

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/go-viper/mapstructure/v2"
	"github.com/spf13/viper"
	"go.yaml.in/yaml/v3"

	"github.com/solevip/solevip/internal/input"
)

// Files says what becomes of the files that a configuration names: secrets, certificates, hooks.
type Files int

const (
	// SkipFiles looks at none of them. Secrets stay empty.
	SkipFiles Files = iota
	// WarnFiles reads them, and a missing one is a warning: for a check on a machine that may not
	// be one of the nodes.
	WarnFiles
	// NeedFiles reads them, and a missing one is an error: for a node that is about to run.
	NeedFiles
)

// Options is who reads a file, and for what.
type Options struct {
	// Node is the node that reads it. It must be in the file, and only its own share of the files
	// is looked at. Empty: anybody, and every file.
	Node  string
	Files Files
	// CheckAgent asks a fence agent what it thinks of its options, when files are looked at. Nil: no
	// agent is asked.
	CheckAgent func(Agent) []AgentProblem
	// AgentTime is how long an agent may take to switch off, by its own metadata and its options; zero: nobody knows. Nil: the same.
	AgentTime func(Agent) time.Duration
	// These make a part of the daemon, without speaking to anything, and say what can't work: a fence device that is no agent, a
	// group's health check, and a way to notify somebody. An error about one key is a [KeyError]. Nil: none is made.
	CheckDevice func(Device) error
	CheckProbe  func(group string, c Check) error
	// CheckServerProbe is CheckProbe for the checks of real servers.
	CheckServerProbe func(ServerCheck) error
	CheckNotify      func(Notify) error
	// CheckStart says why a script can't be started. That is a warning, so that one broken script
	// keeps no daemon from starting, unless MustStart is set.
	CheckStart func(path string) error
	MustStart  bool
	// Machine is asked with Node only, as on other machines all may be different.
	Machine Machine
	// Kept is what files and variables said when the file was read before: that counts, whatever became of them. What isn't there is read.
	Kept *Texts
	// Read takes what files and variables say; nil: it isn't wanted.
	Read *Texts
	// Apart takes, by group, what on this machine keeps that group away from it: a program that others
	// may change, an interface that isn't there. Nil: these are mistakes like all others.
	Apart map[string]Errors
}

// Machine answers questions about the machine that a node runs on. An error that wraps an api.Problem
// gives its code and remedy; any other is shown whole. Nil: it isn't asked.
type Machine struct {
	User      func(name string) error       // is there
	Program   func(path, user string) error // can be changed by nobody but root and the user as whom it runs; "" is the daemon's
	Interface func(name string) error       // is there
	File      func(path string) error       // with a secret or a certificate can be changed by nobody but root and the daemon's user
	// Certificate belongs to the key and the authority, and is the node's. The section is that of the file which names it.
	Certificate func(section string, t TLS) error
	// Doubtful certificates are told, and no mistake.
	Doubtful func(section string, t TLS) error
}

// KeyError is what is wrong with one key of a part. The remedy is that of an api.Problem in Err.
type KeyError struct {
	Key string
	Err error
}

func (e KeyError) Error() string { return e.Key + ": " + e.Err.Error() }
func (e KeyError) Unwrap() error { return e.Err }

// AgentProblem is something that a fence agent finds wrong. It has the fields of agent.Problem, and
// becomes a [Problem] at the option's place in the file.
type AgentProblem struct {
	Option string // empty: the agent itself, which may be missing on this machine
	What   string
	Hint   string
	Doubt  bool // allowed, and yet doubtful
	// Known are the agent's options, where this isn't one.
	Known []string
}

// Load reads the file at a path. A mistake in it is told as [Errors]; any other error is about
// the file itself.
func Load(path string, o Options) (Config, error) {
	b, err := Read(path)
	if err != nil {
		return Config{}, err
	}
	return Parse(path, b, o)
}

// ErrUnread is in the error of [Read] and [Load] when the file itself can't be read.
var ErrUnread = errors.New("configuration")

// Read returns the text of the file at a path, and no more of a large one than [Parse] needs to refuse it.
func Read(path string) ([]byte, error) {
	b, err := input.Read(path, MaxBytes)
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return b, nil // not decoded: a cut file must not shrink below the limit
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnread, err)
	}
	return input.Decoded(b), nil
}

// Parse reads a file from memory; the name is for the messages. With SkipFiles it reads nothing
// else. The error, if any, is [Errors].
func Parse(name string, b []byte, o Options) (Config, error) {
	d := &document{file: name, marks: map[string]mark{}}
	c := d.decode(b)
	if len(d.marks) > 0 { // there is a mapping to check
		d.check(&c, o)
	}
	c.Warnings = inOrder(d.warnings)
	if len(d.wrongs) > 0 {
		return Config{Warnings: c.Warnings}, Errors(inOrder(d.wrongs))
	}
	return c, nil
}

// NodeNames lists the nodes of a file, so that a machine can find its own before it calls [Parse].
// It reports no mistakes: a file that has no readable list of nodes has no names.
func NodeNames(b []byte) (names []string) {
	d := quietly()
	n := d.parse(b)
	for _, key := range []string{"cluster", "nodes"} {
		if n == nil || n.Kind != yaml.MappingNode {
			return nil
		}
		all := d.pairs(n, "")
		i := slices.IndexFunc(all, func(p pair) bool { return p.name == key })
		if i < 0 {
			return nil
		}
		n = all[i].value
	}
	if n.Kind == yaml.MappingNode {
		for _, p := range d.pairs(n, "") {
			names = append(names, p.name)
		}
	}
	return names
}

// decode has viper read the file, with the document as its decoder.
func (d *document) decode(b []byte) Config {
	v := viper.NewWithOptions(viper.WithDecoderRegistry(d))
	v.SetConfigType("yaml")
	var c Config
	if err := v.ReadConfig(bytes.NewReader(b)); err != nil {
		d.wrong("", err.Error(), "see docs/configuration.md")
		return c
	}
	strictly := func(dc *mapstructure.DecoderConfig) {
		dc.DecodeHook, dc.WeaklyTypedInput = nil, false
	}
	if err := v.UnmarshalExact(&c, strictly); err != nil {
		d.wrong("", err.Error(), "see docs/configuration.md")
	}
	return c
}

// Decoder makes the document viper's decoder, whatever the format.
func (d *document) Decoder(string) (viper.Decoder, error) { return d, nil }

// Decode reads the file into the tree that viper decodes. Mistakes are noted, not returned, so
// that what is right can be checked further.
func (d *document) Decode(b []byte, tree map[string]any) error {
	root := d.parse(b)
	if root == nil {
		return nil
	}
	top := field{kind: reflect.TypeFor[Config](), hint: "write keys, such as cluster: and groups:"}
	if !d.is(yaml.MappingNode, root, top, "") {
		return nil
	}
	d.marks[""] = mark{root.Line, root.Column}
	d.fill(tree, root, fieldsOf(top.kind), "")
	return nil
}
