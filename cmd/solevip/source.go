package main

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
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/proc"
)

// source is the text that this process works with, and the one to go back to: what was in force when another process left something up, which
// is kept in the run directory. What the text's files and variables said is kept beside it: they may have changed, or be gone, by the time that
// somebody goes back.
type source struct {
	message
	file   string // the operator's
	copy   string // of what is in force
	text   []byte
	texts  config.Texts // that the text was read with
	former []byte       // nil: there is nothing to go back to
	kept   *config.Texts
	began  time.Time
	node   string // that this is
	apart  apart  // groups that this machine isn't fit for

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

func openSource(f runFlags) (s *source, err error) {
	s = &source{file: f.config, copy: copyIn(f.runDir), began: time.Now()}
	text, replaces := os.LookupEnv(messageEnv)
	if replaces {
		err = errors.Join(json.Unmarshal([]byte(text), &s.message), os.Unsetenv(messageEnv))
	}
	if replaces || len(daemon.Held(f.runDir)) > 0 {
		s.former = ownCopy(s.copy) // the first process has none
		s.kept = readTexts(s.copy, s.former)
	}
	if s.isBack() {
		s.text = s.former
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

// isBack reports whether this process works with the former text, as the operator's file was refused.
func (s *source) isBack() bool { return s.Refused != nil && s.former != nil }

// isNew reports whether the text is another one than that by which a former process brought up what it left.
func (s *source) isNew() bool { return s.former != nil && !bytes.Equal(s.text, s.former) }

// isTrial reports whether it, or what its files and variables say, is.
func (s *source) isTrial() bool {
	return s.isNew() || !s.isBack() && s.kept != nil && !reflect.DeepEqual(s.texts, *s.kept)
}

// configure reads the text for a node. While something may be up there is no time to have fence agents check their
// options, which they did before. Their metadata is needed in any case, to make the devices.
func (s *source) configure(ctx context.Context, node string, f runFlags, a *agents) (config.Config, error) {
	s.node = node
	o := judgedAs(ctx, node, a)
	if s.former != nil {
		o.CheckAgent = nil
	}
	if s.isBack() { // whatever became of hooks and users since: it worked
		o = config.Options{Node: node, Files: config.WarnFiles, Kept: s.kept, AgentTime: o.AgentTime}
	}
	o.Read = &s.texts
	if !s.isBack() {
		s.apart = apart{}
		o.Apart = s.apart
	}
	former := sync.OnceValue(func() inForce { return readInForce(s.file, f.runDir) })
	if s.isNew() {
		go former() // meanwhile, as the leases run
	}
	conf, err := config.Parse(s.file, s.text, o)
	if !s.isBack() {
		err = s.apart.judge(f.runDir, err)
		err = withMistakes(append(f.exposed(proc.Me()), f.closeDirs()...), err)
	}
	if err != nil || !s.isNew() {
		return conf, err
	}
	is := former()
	if bad := append(goOver(s.file, node, is, conf), orphans(s.file, is.conf, conf, node, is.held)...); len(bad) > 0 {
		return conf, bad
	}
	return conf, nil
}

// follow has the daemon go on where a former process left, and be followed by another one.
func (s *source) follow(ctx context.Context, o *daemon.Options, end context.CancelCauseFunc) {
	o.File, o.Trial = s.configuration(), s.isTrial()
	o.Ready = func() {
		if err := s.keep(); err != nil {
			o.Log.Warn("can't save a copy of the file in force: no reload until that works", "error", err)
		}
		tellSystemd(o.Log, sd.SdNotifyReady)
		if s.Stopped {
			end(errors.New("terminated while it was reloaded"))
		}
	}
	o.Leaves = func(why error) { // what takes long to end then is ended by the kernel
		time.AfterFunc(o.TTL/8, func() { o.Log.Error("not replaced", "error", s.next(ctx, why)) })
	}
}

func (s *source) configuration() api.Configuration {
	return api.Configuration{File: s.file, Since: s.began.Format(time.RFC3339Nano), Refused: s.Refused}
}

// keep notes that the text is in force.
func (s *source) keep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inForce = true
	return s.note()
}

// secure makes sure that the next process could go back to what is in force.
func (s *source) secure() error {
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

func (s *source) note() error {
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

// drop is for a clean end: nothing is up any more.
func (s *source) drop() error {
	all, err := filepath.Glob(strings.TrimSuffix(s.copy, "yaml") + "*")
	for _, path := range all {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// next has another process take the place of this one, whose work ended with an error, where there is a way on: with the newest text after a
// reload, and with the former one when a new one failed. Otherwise, or when that fails, it returns the error.
func (s *source) next(ctx context.Context, err error) error {
	var m message
	s.mu.Lock()
	proved := s.inForce
	s.mu.Unlock()
	switch {
	case errors.Is(err, daemon.ErrLeft):
	case s.former != nil && !s.isBack() && !proved:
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

// tellRefused logs what is wrong with a file.
func tellRefused(log *slog.Logger, mistakes []string) {
	for _, line := range mistakes {
		log.Error("the file is not put into force, and all goes on as before", "mistake", line)
	}
}

// mistakes are an error's lines for an operator, with what to do about it.
func (s *source) mistakes(err error) []string {
	if bad, ok := errors.AsType[config.Errors](err); ok {
		return s.brief(strings.Split(bad.Error(), "\n"), 0)
	}
	text := err.Error()
	if h, ok := errors.AsType[hint](err); ok {
		text += "; " + h.text
	}
	return s.brief([]string{strings.ReplaceAll(text, "\n", "; ")}, 0)
}

// What is said of a file goes into each status, and to the next process through its environment, where Linux takes 128 KiB: these two keep it
// below that even when JSON writes six bytes for one.
const (
	mostLines   = 40
	longestLine = 400 // bytes
)

// brief is the beginning of a list of mistakes, beside which there are more, and says how to see the rest.
func (s *source) brief(lines []string, more int) []string {
	kept := slices.Clone(lines[:min(len(lines), mostLines)])
	for i, line := range kept {
		if len(line) > longestLine {
			kept[i] = strings.ToValidUTF8(line[:longestLine/2]+" ... "+line[len(line)-longestLine/2:], "")
		}
	}
	if more += len(lines) - len(kept); more > 0 {
		kept = append(kept, fmt.Sprintf("and %d more; see all of them with: solevip check -c %s --node %s", more, s.file, s.node))
	}
	return kept
}
