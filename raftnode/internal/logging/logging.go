// Package logging keeps a Raft node's log readable. It limits how often a line repeats, and passes
// the Raft library's lines to slog. It has nothing to do with the replicated log.
package logging

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// RepeatEvery is the usual interval between two lines about the same lasting fault.
const RepeatEvery = 10 * time.Second

// maxKeys bounds a limiter's memory. At that size it forgets all keys, so each may be logged again.
const maxKeys = 256

// Limiter allows a repeated line once per interval, so that a peer that is down for an hour doesn't
// fill the log. It is safe for concurrent use.
type Limiter struct {
	every time.Duration
	mu    sync.Mutex
	last  map[string]time.Time
}

// NewLimiter returns a limiter with the given interval.
func NewLimiter(every time.Duration) *Limiter {
	return &Limiter{every: every, last: map[string]time.Time{}}
}

// Allow reports whether the line with this key may be logged now.
func (l *Limiter) Allow(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if t, seen := l.last[key]; seen && now.Sub(t) < l.every {
		return false
	}
	if len(l.last) >= maxKeys {
		clear(l.last)
	}
	l.last[key] = now
	return true
}

// Begins is like Allow, but allows a line again only after an interval in which it did not occur.
func (l *Limiter) Begins(key string) bool {
	begins := l.Allow(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last[key] = time.Now()
	return begins
}

// ForRaft returns a logger for the Raft library. It lowers each line by one level, because Raft
// logs a peer's ordinary restart as an error. The same line appears once per [RepeatEvery], and a
// peer that is down once per outage.
func ForRaft(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(&slogSink{log: log, repeats: NewLimiter(RepeatEvery), outages: NewLimiter(outageGap)})
	return l
}

// slogSink receives the lines of an hclog logger.
type slogSink struct {
	log     *slog.Logger
	repeats *Limiter
	outages *Limiter // by peer
}

// Accept implements hclog.SinkAdapter.
func (s *slogSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch {
	case msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)): // a snapshot is sent instead
	case closedHere(args), slices.Contains(routine, msg), msg == "failed to decode incoming command" && connectionBroke(args):
	case level >= hclog.Error:
		to = slog.LevelWarn
	case level == hclog.Warn:
		to = slog.LevelInfo
	case level <= hclog.Debug:
		to = slog.LevelDebug - 4
	}
	ctx := context.Background()
	if !s.log.Enabled(ctx, to) {
		return
	}
	attrs := []slog.Attr{slog.String("from", name)}
	key := msg
	for i := 0; i+1 < len(args); i += 2 {
		k, v := fmt.Sprint(args[i]), args[i+1]
		if f, ok := v.(hclog.Format); ok && len(f) > 0 {
			v = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		if server, is := v.(raft.Server); is {
			v = server.Address
		}
		text := fmt.Sprint(v)
		if to >= slog.LevelInfo && k == "error" {
			text = decoderPrefix.ReplaceAllString(text, "$1")
		}
		if k == "peer" || k == "id" {
			key += " " + text
		}
		attrs = append(attrs, slog.String(k, text))
	}
	switch peer := peerOf(args); {
	case to < slog.LevelInfo:
	case slices.Contains(unreachable, msg) && peer != "":
		if s.outages.Begins(peer) {
			msg = "can't reach a Raft peer; retrying"
		} else {
			to = slog.LevelDebug
		}
	case !s.repeats.Allow(key):
		return
	}
	s.log.LogAttrs(ctx, to, msg, attrs...)
}

// decoderPrefix matches the words that make a failed read from the network look like corrupt data.
var decoderPrefix = regexp.MustCompile(`^msgpack decode error \[pos \d+\]: (read tcp )`)

// closedHere reports whether a line's error only means that this node closed its own connection or
// transport. That happens at every stop.
func closedHere(args []any) bool {
	for _, arg := range args {
		if err, ok := arg.(error); ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, raft.ErrTransportShutdown)) {
			return true
		}
	}
	return false
}

// connectionBroke reports whether a line's error comes from the network, as when a peer has died.
func connectionBroke(args []any) bool {
	return slices.ContainsFunc(args, func(arg any) bool {
		err, _ := arg.(error)
		_, is := errors.AsType[*net.OpError](err)
		return is
	})
}

// routine are Raft's warnings and errors in any election, or after one. The daemon logs the outcome:
// a new leader, or a lost quorum.
var routine = []string{
	"heartbeat timeout reached, starting election", "Election timeout reached, restarting election",
	"failed to make requestVote RPC", "failed to contact", "new leader elected, stepping down",
	"peer has newer term, stopping replication", "failed to get previous log", "previous log term mis-match", "clearing log suffix", "appendEntries rejected, sending older logs",
	"rejecting vote request since we have a leader", "rejecting pre-vote request since we have a leader",
	"rejecting vote request since our last term is greater", "rejecting pre-vote request since our last term is greater",
	"no known peers, aborting election", "not part of stable configuration, aborting election",
	"rejecting vote request since our last index is greater", "rejecting pre-vote request since our last index is greater",
}

// unreachable are the errors that a leader repeats for as long as a peer is down.
var unreachable = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries", "failed to start pipeline replication to",
}

// outageGap is the time without such an error after which the next one is a new outage.
const outageGap = 30 * time.Second

// peerOf returns the address of the peer that a line is about, or "".
func peerOf(args []any) string {
	if len(args) < 2 || args[0] != "peer" {
		return ""
	}
	if server, is := args[1].(raft.Server); is {
		return string(server.Address)
	}
	return fmt.Sprint(args[1])
}
