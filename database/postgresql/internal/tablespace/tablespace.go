// Package tablespace finds out that a standby ends at a CREATE TABLESPACE, because this machine lacks
// the directory. It reads the log's files, since that server answers nobody. It makes no directory.
package tablespace

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// Watch remembers the tablespaces that the log of a server is about to create.
type Watch struct {
	mu      sync.Mutex
	started time.Time // the last start
	ahead   []local.Space
}

// Dump lists the records about tablespaces in the log that a server has yet to apply.
type Dump func(context.Context) string

const (
	// againWithin is how soon a start must follow the last one to show that the server keeps ending.
	againWithin = 2 * time.Minute
	searchTime  = 5 * time.Second
)

var created = regexp.MustCompile(`desc: CREATE (\d+) "(/.*)"`)

// Starting is called before each start of a standby. It searches the log only if the server keeps
// ending.
func (w *Watch) Starting(ctx context.Context, swap local.Exchange, dump Dump) {
	w.mu.Lock()
	again := time.Since(w.started) < againWithin
	w.started = time.Now()
	w.mu.Unlock()
	if !again || w.Lacking(swap) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	var ahead []local.Space
	for _, m := range created.FindAllStringSubmatch(dump(ctx), -1) {
		ahead = append(ahead, local.Space{ID: m[1], Dir: m[2]})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ahead = ahead
}

// Lacking says which directory the log needs and this machine lacks, or is nil.
func (w *Watch) Lacking(swap local.Exchange) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return Lacking(swap, w.ahead)
}

// Lacking says which of some tablespaces can't be on this machine, or is nil.
func Lacking(swap local.Exchange, spaces []local.Space) error {
	for _, s := range spaces {
		if err := swap.Lacks(s); err != nil {
			return err
		}
	}
	return nil
}

// Explain puts the cause before the problems of a server that is down.
func (w *Watch) Explain(swap local.Exchange, problems []dbstate.Problem) []dbstate.Problem {
	p, found := errors.AsType[problem.Problem](w.Lacking(swap))
	if !found {
		return problems
	}
	text := "the standby can't replay the primary's CREATE TABLESPACE: " + p.What
	return append([]dbstate.Problem{{Code: p.Code, Text: text, Remedy: p.Remedy, Command: p.Command, Warns: true}}, problems...)
}
