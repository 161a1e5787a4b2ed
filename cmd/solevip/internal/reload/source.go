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
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/proc"
)

// Source is the text that this process works with, and the one to go back to: what was in force when another process left something up, which
// is kept in the run directory. What the text's files and variables said is kept beside it: they may have changed, or be gone, by the time that
// somebody goes back.
type Source struct {
	message
	file   string // the operator's
	copy   string // of what is in force
	text   []byte
	texts  config.Texts // that the text was read with
	Former []byte       // nil: there is nothing to go back to
	Kept   *config.Texts
	began  time.Time
	node   string   // that this is
	Apart  Excluded // groups that this machine isn't fit for

	mu      sync.Mutex
	inForce bool // the text has proved good: there is no way back from it
	noted   bool // and is in the run directory
}

// message is what a process tells the one that takes its place.
type message struct {
	Refused []string // what is wrong with the file: go on with the former text
	Stopped bool     // it was told to stop when it had left everything up already: hand over, and end
}

const messageEnv = "SOLEVIP_REPLACES"

func copyIn(runDir string) string { return filepath.Join(runDir, "in-force.yaml") }

// textsBeside is where the files and variables of a copy are kept.
func textsBeside(copy string) string { return strings.TrimSuffix(copy, ".yaml") + ".files.json" }

// keptTexts are those of a copy. An earlier release wrote none.
type keptTexts struct {
	Of string // the copy's text
	config.Texts
}

func readTexts(copy string, text []byte) *config.Texts {
	var k keptTexts
	if json.Unmarshal(ownCopy(textsBeside(copy)), &k) != nil || k.Of != string(text) {
		return nil
	}
	return &k.Texts
}

func OpenSource(f app.Paths) (s *Source, err error) {
	s = &Source{file: f.Config, copy: copyIn(f.RunDir), began: time.Now()}
	text, replaces := os.LookupEnv(messageEnv)
	if replaces {
		err = errors.Join(json.Unmarshal([]byte(text), &s.message), os.Unsetenv(messageEnv))
	}
	if replaces || len(daemon.Held(f.RunDir)) > 0 {
		s.Former = ownCopy(s.copy) // the first process has none
		s.Kept = readTexts(s.copy, s.Former)
	}
	if s.IsBack() {
		s.text = s.Former
		return s, err
	}
	if err == nil {
		s.text, err = config.Read(s.file)
	}
	return s, err
}

// ownCopy is what a daemon wrote; nil when there is none, or somebody else could have written it.
func ownCopy(path string) []byte {
	if proc.CheckFile(path, proc.Me()) != nil {
		return nil
	}
	text, _ := os.ReadFile(path)
	return text
}

// IsBack reports whether this process works with the former text, as the operator's file was refused.
func (s *Source) IsBack() bool { return s.Refused != nil && s.Former != nil }

// isNew reports whether the text is another one than that by which a former process brought up what it left.
func (s *Source) isNew() bool { return s.Former != nil && !bytes.Equal(s.text, s.Former) }

// isTrial reports whether it, or what its files and variables say, is.
func (s *Source) isTrial() bool {
	return s.isNew() || !s.IsBack() && s.Kept != nil && !reflect.DeepEqual(s.texts, *s.Kept)
}

// NodeName is the node that this machine is. While something may be up, a new text can't make it
// another node: that one would not know what this one holds.
func (s *Source) NodeName(flag string) (string, error) {
	next, err := app.NodeIn(flag, s.text)
	if err != nil || !s.isNew() {
		return next, err
	}
	is, err := app.NodeIn(flag, s.Former)
	switch {
	case err != nil, is == next, !slices.Contains(config.NodeNames(s.Former), is):
		return next, nil
	case !slices.Contains(config.NodeNames(s.text), next):
		return is, nil // Configure reports what is wrong with the text
	}
	return "", hint.With(fmt.Errorf("by its host name this machine would be node %s, and it runs as %s", next, is),
		"rename the node that fits by mistake, or give this node's name with --node or SOLEVIP_NODE")
}

// Configure reads the text for a node. While something may be up there is no time to have fence agents check their
// options, which they did before. Their metadata is needed in any case, to make the devices.
func (s *Source) Configure(o config.Options, f app.Paths) (config.Config, error) {
	node := o.Node
	s.node = node
	if s.Former != nil {
		o.CheckAgent = nil
	}
	if s.IsBack() { // whatever became of hooks and users since: it worked
		o = config.Options{Node: node, Files: config.WarnFiles, Kept: s.Kept, AgentTime: o.AgentTime}
	}
	o.Read = &s.texts
	if !s.IsBack() {
		s.Apart = Excluded{}
		o.Apart = s.Apart
	}
	former := sync.OnceValue(func() InForce { return ReadInForce(s.file, f.RunDir) })
	if s.isNew() {
		go former() // meanwhile, as the leases run
	}
	conf, err := config.Parse(s.file, s.text, o)
	if !s.IsBack() {
		err = s.Apart.Judge(f.RunDir, err)
		err = perm.WithMistakes(append(perm.ExposedPaths(f, proc.Me()), perm.CloseDirs(f)...), err)
	}
	if err != nil || !s.isNew() {
		return conf, err
	}
	is := former()
	if bad := append(Obstacles(s.file, node, is, conf), orphans(s.file, is.Conf, conf, node, is.held)...); len(bad) > 0 {
		return conf, bad
	}
	return conf, nil
}

// Follow has the daemon go on where a former process left, and be followed by another one.
func (s *Source) Follow(ctx context.Context, o *daemon.Options, end context.CancelCauseFunc) {
	o.File, o.Trial = s.configuration(), s.isTrial()
	o.Ready = func() {
		if err := s.keep(); err != nil {
			o.Log.Warn("can't save a copy of the file in force: no reload until that works", "error", err)
		}
		app.NotifySystemd(o.Log, sd.SdNotifyReady)
		if s.Stopped {
			end(errors.New("terminated while it was reloaded"))
		}
	}
	o.Leaves = func(why error) { // what takes long to end then is ended by the kernel
		time.AfterFunc(o.TTL/8, func() { o.Log.Error("not replaced", "error", s.Next(ctx, why)) })
	}
}

func (s *Source) configuration() api.Configuration {
	return api.Configuration{File: s.file, Since: s.began.Format(time.RFC3339Nano), Refused: s.Refused}
}

// keep notes that the text is in force.
func (s *Source) keep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inForce = true
	return s.note()
}

// secure makes sure that the next process could go back to what is in force.
func (s *Source) secure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.inForce || s.noted {
		return nil
	}
	if err := s.note(); err != nil {
		return &api.Error{What: fmt.Sprintf("can't save a copy of the file in force, so the next process could not go back to it: %v", err),
			Hint: fmt.Sprintf("nothing has changed; make room in %s, or make it writable, and ask again", filepath.Dir(s.copy))}
	}
	return nil
}

func (s *Source) note() error {
	texts, err := json.Marshal(keptTexts{string(s.text), s.texts})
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
	s.noted = true
	return nil
}

// Drop is for a clean end: nothing is up any more.
func (s *Source) Drop() error {
	all, err := filepath.Glob(strings.TrimSuffix(s.copy, "yaml") + "*")
	for _, path := range all {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// Next has another process take the place of this one, whose work ended with an error, where there is a way on: with the newest text after a
// reload, and with the former one when a new one failed. Otherwise, or when that fails, it returns the error.
func (s *Source) Next(ctx context.Context, err error) error {
	var m message
	s.mu.Lock()
	proved := s.inForce
	s.mu.Unlock()
	switch {
	case errors.Is(err, daemon.ErrLeft):
	case s.Former != nil && !s.IsBack() && !proved:
		m.Refused = s.mistakes(err)
	default:
		return err
	}
	return errors.Join(err, proc.Replace(func() []string {
		m.Stopped = s.Stopped || ctx.Err() != nil
		text, err := json.Marshal(m)
		if err != nil {
			panic(err) // it is plain values
		}
		return append(os.Environ(), messageEnv+"="+string(text))
	}))
}

// TellRefused logs what is wrong with a file.
func TellRefused(log *slog.Logger, mistakes []string) {
	for _, line := range mistakes {
		log.Error("the file is not put into force, and all goes on as before", "mistake", line)
	}
}

// mistakes are an error's lines for an operator, with what to do about it.
func (s *Source) mistakes(err error) []string {
	if bad, ok := errors.AsType[config.Errors](err); ok {
		return s.brief(linesOf(bad), 0)
	}
	return s.brief([]string{strings.ReplaceAll(hint.Problem(err).String(), "\n", "; ")}, 0)
}

func linesOf(all config.Errors) (lines []string) {
	for _, p := range all {
		lines = append(lines, p.String())
	}
	return lines
}

// What is said of a file goes into each status, and to the next process through its environment, where Linux takes 128 KiB: these two keep it
// below that even when JSON writes six bytes for one.
const (
	mostLines   = 40
	longestLine = 400 // bytes
)

// brief is the beginning of a list of mistakes, beside which there are more, and says how to see the rest.
func (s *Source) brief(lines []string, more int) []string {
	kept := slices.Clone(lines[:min(len(lines), mostLines)])
	for i, line := range kept {
		if len(line) > longestLine {
			kept[i] = strings.ToValidUTF8(line[:longestLine/2]+" ... "+line[len(line)-longestLine/2:], "")
		}
	}
	if more += len(lines) - len(kept); more > 0 {
		kept = append(kept, fmt.Sprintf("and %d more; see all of them with: %s", more, problem.Solevip("check", "-c", s.file, "--node", s.node)))
	}
	return kept
}
