package database

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/verification"
)

// noteWait is how long a check waits for a write of the note. A slower write goes on without it.
const noteWait = 100 * time.Millisecond

// note is [control.Findings] as the data directory keeps them. The tags are the file's format. It has
// no rows or statements, but the background pass's cursor may be a key.
type note struct {
	// A note that has come with a copy of other data names those, and is ignored.
	Node string `json:"node"`
	Copy string `json:"copy"`

	Errant   errantNote `json:"errant,omitzero"`
	OnlyCopy string     `json:"only_copy,omitempty"`
	Surplus  int        `json:"surplus,omitempty"`
	Matched  int        `json:"matched,omitempty"`
	Missed   string     `json:"missed,omitempty"`
	Breach   uint64     `json:"breach,omitempty"`

	Verification verification.Saved `json:"verification,omitzero"`
}

type errantNote struct {
	Positions      string `json:"positions"`
	Detail         string `json:"detail"`
	Unacknowledged bool   `json:"unacknowledged,omitempty"`
}

// encodeNote returns nil if there is nothing to keep.
func encodeNote(node, copyID string, f control.Findings) []byte {
	if f == (control.Findings{}) {
		return nil
	}
	n := note{node, copyID, errantNote{}, f.OnlyCopy, f.Surplus, f.Matched, f.Missed, f.Breach, f.Verification}
	if e := errantIn(f.Errant.Err); e != nil {
		n.Errant = errantNote{e.Positions, e.Detail, e.Unacknowledged}
	}
	text, _ := json.Marshal(n) // numbers and strings can't fail
	return text
}

// decodeNote returns no findings for the note of another copy.
func decodeNote(node, copyID string, text []byte) (f control.Findings, err error) {
	var n note
	if text == nil {
		return f, nil
	}
	if err := json.Unmarshal(text, &n); err != nil {
		return f, fmt.Errorf("solevip.findings in the data directory is damaged; delete it if the primary has "+
			"all of this server's data: %w", err)
	}
	if n.Node != node || n.Copy != copyID {
		return f, nil
	}
	f.OnlyCopy, f.Surplus, f.Matched, f.Missed, f.Breach = n.OnlyCopy, n.Surplus, n.Matched, n.Missed, n.Breach
	f.Verification = n.Verification
	if e := n.Errant; e != (errantNote{}) {
		f.Errant = outcome(&Errant{Positions: e.Positions, Detail: e.Detail, Unacknowledged: e.Unacknowledged})
	}
	return f, nil
}

// noteFile is what the keeper knows of the note on the disk.
type noteFile struct {
	busy    atomic.Bool // guards the rest; a check that finds it set leaves the note to the next check
	primary runner.Lane

	copyID, started string // of the server when the note was read
	text            []byte
	read            bool
	failed          string // the last error; it is logged once
}

// readNote passes the note to the machine, for new data and after each start of the server. A rewind or
// the end of an interrupted rebuild may have changed the file.
func (k *Keeper) readNote(ctx context.Context, s dbstate.State) {
	n := &k.note
	if s.Copy == "" || !n.busy.CompareAndSwap(false, true) {
		return
	}
	defer n.busy.Store(false)
	if n.read && n.copyID == s.Copy && n.started == s.Started {
		return
	}
	e := control.NoteRead{Copy: s.Copy}
	text, err := k.o.Server.ReadNote(ctx)
	if e.Err = err; err == nil {
		e.Findings, e.Err = decodeNote(k.o.Boot.Node, s.Copy, text)
	}
	k.logNoteError("can't read the findings about the data, so no automatic rebuild begins", e.Err)
	text = encodeNote(k.o.Boot.Node, s.Copy, e.Findings)
	if !n.read || e.Err != nil || n.copyID != s.Copy || !bytes.Equal(text, n.text) {
		k.record(e)
	}
	n.copyID, n.started, n.text, n.read = s.Copy, s.Started, text, e.Err == nil
}

// saveNote writes the machine's findings if they have changed. A promotion waits for no disk.
func (k *Keeper) saveNote(ctx context.Context, s dbstate.State) {
	n := &k.note
	if !n.busy.CompareAndSwap(false, true) {
		return
	}
	m := k.view()
	text := encodeNote(k.o.Boot.Node, n.copyID, m.Findings())
	if !n.read || n.copyID != s.Copy || bytes.Equal(text, n.text) || m.In(control.Promotion) {
		n.busy.Store(false)
		return
	}
	ctx = context.WithoutCancel(ctx)
	job, _ := n.primary.StartThen(ctx, "note", func(ctx context.Context) {
		err := k.o.Server.WriteNote(ctx, text)
		if k.logNoteError("can't save the findings about the data, so a restart would forget them", err); err == nil {
			n.text = text
		}
	}, func() { n.busy.Store(false) })
	ctx, cancel := context.WithTimeout(ctx, noteWait)
	defer cancel()
	job.Wait(ctx)
}

func (k *Keeper) logNoteError(message string, err error) {
	if n := &k.note; err == nil {
		n.failed = ""
	} else if err.Error() != n.failed {
		n.failed = err.Error()
		k.o.Log.Warn(message, "error", err)
	}
}
