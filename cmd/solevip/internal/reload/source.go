package reload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// Source holds the configuration text that this process uses, and the previous text for a rollback.
// Each daemon saves its text in the run directory, with the contents of the files and variables
// that the text refers to, because those may change or vanish before a rollback.
type Source struct {
	received       execMessage // from the previous process
	paths          app.Paths
	file           string       // the operator's file
	copy           string       // the path of the saved copy
	text           []byte       // the configuration that this process uses
	texts          config.Texts // the files and variables that text refers to
	previous       []byte       // nil if there is nothing to roll back to
	previousTexts  *config.Texts
	previousAccess *provenAccess // replaces that of previous in a rollback; it may be nil
	began          time.Time
	node           string
	excluded       Excluded
	sameNetwork    bool // see [InForce.sameNetwork]

	mu      sync.Mutex
	inForce bool          // the daemon has started with text, so it no longer rolls back
	access  *provenAccess // is saved with text; see access.go
	saved   bool          // text is saved in the run directory
}

// execMessage is passed to the next process, as JSON in the environment.
type execMessage struct {
	Refused []string `json:"Refused"` // the file's mistakes; if set, roll back
	Stopped bool     `json:"Stopped"` // SIGTERM came during the reload: hand over and exit
}

const messageEnv = "SOLEVIP_REPLACES"

func copyIn(runDir string) string { return filepath.Join(runDir, "in-force.yaml") }

// textsBeside returns the path at which a copy's files and variables are saved.
func textsBeside(copy string) string { return strings.TrimSuffix(copy, ".yaml") + ".files.json" }

// savedTexts is the format of that file. Older releases don't write it.
type savedTexts struct {
	Of string `json:"Of"` // the copy's text
	config.Texts
	Access *provenAccess `json:"Access,omitempty"`
}

func readTexts(copy string, text []byte) (*config.Texts, *provenAccess) {
	var k savedTexts
	if json.Unmarshal(readTrusted(textsBeside(copy)), &k) != nil || k.Of != string(text) {
		return nil, nil
	}
	return &k.Texts, k.Access
}

// OpenSource reads the operator's file, or the saved copy if this process is a rollback.
func OpenSource(f app.Paths) (s *Source, err error) {
	s = &Source{paths: f, file: f.Config, copy: copyIn(f.RunDir), began: time.Now()}
	text, replaces := os.LookupEnv(messageEnv)
	if replaces {
		err = errors.Join(json.Unmarshal([]byte(text), &s.received), os.Unsetenv(messageEnv))
	}
	if replaces || len(daemon.Held(f.RunDir)) > 0 {
		s.previous = readTrusted(s.copy) // the first process has none
		s.previousTexts, s.previousAccess = readTexts(s.copy, s.previous)
	}
	if s.RolledBack() {
		s.text = s.previous
		return s, err
	}
	if err == nil {
		s.text, err = config.Read(s.file)
	}
	return s, err
}

// readTrusted reads a file that a daemon saved. It returns nil if the file is missing or another
// user could have written it.
func readTrusted(path string) []byte {
	if proc.CheckFile(path, proc.Me()) != nil {
		return nil
	}
	text, _ := os.ReadFile(path)
	return text
}

// RolledBack reports whether this process uses the previous text because the operator's file was
// refused.
func (s *Source) RolledBack() bool { return s.received.Refused != nil && s.previous != nil }

// HasPredecessor reports whether an earlier process may have left groups up for this one.
func (s *Source) HasPredecessor() bool { return s.previous != nil }

// Refusals lists why the previous process rejected the operator's file.
func (s *Source) Refusals() []string { return s.received.Refused }

// Excluded lists the groups that this node can't hold. Call it after [Source.Configure].
func (s *Source) Excluded() Excluded { return s.excluded }

// PreviousTexts returns what the previous configuration's files and variables contained, or nil.
func (s *Source) PreviousTexts() *config.Texts { return s.previousTexts }

// isNew reports whether the text differs from the one that the previous process used.
func (s *Source) isNew() bool { return s.previous != nil && !bytes.Equal(s.text, s.previous) }

// IsUnchanged reports whether the operator's file has the text that this process uses.
func (s *Source) IsUnchanged() bool {
	if info, err := os.Stat(s.file); err != nil || !info.Mode().IsRegular() { // a pipe would block
		return false
	}
	text, _ := config.Read(s.file)
	return bytes.Equal(text, s.text)
}

// isTrial reports whether the text, or a file or variable that it refers to, has changed in a way
// that may cut this node off. Otherwise a rollback can't help a late renewal, and uses up the lease.
func (s *Source) isTrial() bool {
	return s.isNew() && !s.sameNetwork || !s.RolledBack() && s.previousTexts != nil && !reflect.DeepEqual(s.texts, *s.previousTexts)
}

// NodeName returns this node's name. While groups may be up, a new text can't change the name,
// because the renamed node would not know what it holds.
func (s *Source) NodeName(flag string) (string, error) {
	next, err := app.NodeIn(flag, s.text)
	if err != nil || !s.isNew() {
		return next, err
	}
	is, err := app.NodeIn(flag, s.previous)
	switch {
	case err != nil, is == next, !slices.Contains(config.NodeNames(s.previous), is):
		return next, nil
	case !slices.Contains(config.NodeNames(s.text), next):
		return is, nil // Configure reports what is wrong with the text
	}
	return "", hint.With(fmt.Errorf("by its host name this machine would be node %s, and it runs as %s", next, is),
		"rename the node that fits by mistake, or give this node's name with --node or SOLEVIP_NODE")
}

// IsMember reports whether the text is valid and makes a node a member. It reads no other file.
func (s *Source) IsMember(node string) bool {
	conf, err := config.Parse(s.file, s.text, config.Options{Node: node})
	self, _ := conf.Node(node)
	return err == nil && self.Role != config.Arbiter
}

// Configure parses and validates the text for a node. While groups may be up, the leases leave no
// time for fence agents to validate their options again. Their metadata is still read, to build the
// devices.
func (s *Source) Configure(o config.Options, f app.Paths) (config.Config, error) {
	node := o.Node
	s.node = node
	o.CheckService, o.OwnPaths = nil, f.Own() // the daemon's first look at an item finds its mistakes
	if s.previous != nil {
		o.CheckAgent = nil
	}
	if s.RolledBack() { // this text has worked, so missing hooks or users don't stop it
		o = config.Options{Node: node, Files: config.WarnFiles, Kept: s.previousTexts, AgentTime: o.AgentTime, ServiceTimeouts: o.ServiceTimeouts}
	}
	o.Read = &s.texts
	if !s.RolledBack() {
		s.excluded = Excluded{}
		o.Apart = s.excluded
	}
	former := sync.OnceValue(func() InForce { return ReadInForce(s.file, f.RunDir) })
	if s.isNew() {
		go former() // in parallel, because the leases are running out
	}
	conf, err := config.Parse(s.file, s.text, o)
	if s.RolledBack() {
		conf = s.restoreAccess(conf)
	} else {
		err = s.excluded.JoinErrors(f.RunDir, err)
		err = perm.WithMistakes(append(perm.ExposedPaths(f, proc.Me()), perm.RestrictDirs(f)...), err)
	}
	if err != nil || !s.isNew() {
		return conf, err
	}
	is := former()
	s.sameNetwork = s.previousTexts != nil && is.sameNetwork(conf)
	if bad := append(Obstacles(s.file, node, is, conf), releasedGroups(s.file, is.Conf, conf, node, is.held)...); len(bad) > 0 {
		return conf, bad
	}
	return conf, nil
}

// Recheck compares the text with the machine again, and returns the errors and warnings. edited says
// that the operator's file, or a file that it names, no longer has the contents that are in force.
func (s *Source) Recheck(o config.Options) (found []config.Problem, edited bool) {
	o.Kept, o.Read = &config.Texts{Variables: s.texts.Variables}, &config.Texts{}
	conf, err := config.Parse(s.file, s.text, o)
	mistakes, _ := errors.AsType[config.Errors](err)
	if info, err := os.Stat(s.file); err == nil && info.Mode().IsRegular() {
		edited = !s.IsUnchanged()
	}
	for path, is := range o.Read.Files {
		was, read := s.texts.Files[path]
		edited = edited || read && !bytes.Equal(was, is)
	}
	return slices.Concat(mistakes, conf.Warnings, perm.ExposedPaths(s.paths, proc.Me())), edited
}

// Attach sets the daemon's options that concern reloads: which file it uses, and what happens when
// it has started and when it leaves.
func (s *Source) Attach(ctx context.Context, o *daemon.Options, end context.CancelCauseFunc) {
	o.File, o.Trial = s.configuration(), s.isTrial()
	o.Ready = func() {
		if err := s.commit(); err != nil {
			o.Log.Warn("can't save a copy of the running configuration; reloads are refused until that works", "error", err)
		}
		app.NotifySystemd(o.Log, sd.SdNotifyReady)
		if s.received.Stopped {
			end(errors.New("terminated during a reload"))
		}
	}
	o.Leaves = func(why error) { // if the cleanup is slow, exec anyway
		time.AfterFunc(o.TTL/8, func() { o.Log.Error("could not start the new daemon process", "error", s.Exec(ctx, why)) })
	}
}

func (s *Source) configuration() api.Configuration {
	return api.Configuration{File: s.file, Since: s.began.Format(time.RFC3339Nano), Refused: s.received.Refused}
}

// commit records that the daemon has started with the text.
func (s *Source) commit() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inForce = true
	return s.save()
}

// ensureSaved makes sure that the next process can roll back to this text.
func (s *Source) ensureSaved() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.inForce || s.saved {
		return nil
	}
	if err := s.save(); err != nil {
		return &api.Error{What: fmt.Sprintf("can't save a copy of the running configuration, so a failed reload could not be rolled back: %v", err),
			Hint: fmt.Sprintf("nothing has changed; make room in %s, or make it writable, and try again", filepath.Dir(s.copy))}
	}
	return nil
}

func (s *Source) save() error {
	texts, err := json.Marshal(savedTexts{string(s.text), s.texts, s.access})
	if err != nil {
		return err
	}
	for _, f := range []struct {
		path string
		text []byte
	}{{textsBeside(s.copy), texts}, {s.copy, s.text}} {
		if err := os.WriteFile(f.path+".new", f.text, 0o600); err != nil {
			return err
		}
		if err := os.Rename(f.path+".new", f.path); err != nil {
			return err
		}
	}
	s.saved = true
	return nil
}

// RemoveCopies deletes the saved files. Call it after a clean stop, when no group is up.
func (s *Source) RemoveCopies() error {
	all, err := filepath.Glob(strings.TrimSuffix(s.copy, "yaml") + "*")
	for _, path := range all {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// Exec replaces this process after the daemon ended with err. After a reload the next process reads
// the operator's file. If a new file failed to start, the next process rolls back. In any other
// case, or if exec fails, it returns the error.
func (s *Source) Exec(ctx context.Context, err error) error {
	var m execMessage
	s.mu.Lock()
	proved := s.inForce
	s.mu.Unlock()
	switch {
	case errors.Is(err, daemon.ErrLeft):
	case s.previous != nil && !s.RolledBack() && !proved:
		m.Refused = s.mistakes(err)
	default:
		return err
	}
	return errors.Join(err, proc.Replace(func() []string {
		m.Stopped = s.received.Stopped || ctx.Err() != nil
		text, err := json.Marshal(m)
		if err != nil {
			panic(err) // it is plain values
		}
		return append(os.Environ(), messageEnv+"="+string(text))
	}))
}

// LogRefused logs what is wrong with a file.
func LogRefused(log *slog.Logger, mistakes []string) {
	for _, line := range mistakes {
		log.Error("new configuration rejected; the previous configuration stays in effect", "mistake", line)
	}
}

// mistakes formats an error and its remedy as lines for the operator.
func (s *Source) mistakes(err error) []string {
	if bad, ok := errors.AsType[config.Errors](err); ok {
		return s.truncate(linesOf(bad), 0)
	}
	return s.truncate([]string{strings.ReplaceAll(hint.Problem(err).String(), "\n", "; ")}, 0)
}

func linesOf(all config.Errors) (lines []string) {
	for _, p := range all {
		lines = append(lines, p.String())
	}
	return lines
}

// A file's mistakes go into every status, and into the next process's environment, where Linux
// allows 128 KiB. These limits keep them below that even if JSON escapes every byte as six.
const (
	maxLines     = 40
	maxLineBytes = 400 // bytes
)

// truncate applies those limits, and adds a line that says how to see the rest. more counts the
// mistakes that were left out before.
func (s *Source) truncate(lines []string, more int) []string {
	kept := slices.Clone(lines[:min(len(lines), maxLines)])
	for i, line := range kept {
		kept[i] = printable.Shorten(line, maxLineBytes)
	}
	if more += len(lines) - len(kept); more > 0 {
		kept = append(kept, fmt.Sprintf("and %d more; see all of them with: %s", more, problem.Solevip("check", "-c", s.file, "--node", s.node)))
	}
	return kept
}
