package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
)

// disk is a server's data. Its slices are only appended to, so others may keep a part of one.
type disk struct {
	copy  string // identifies these files
	log   []int  // committed
	ended int    // how many of them are known not to be this server's alone; a replica that starts drops the rest

	// received is not applied yet. It isn't synced, so it survives a crash of the server only.
	received []int

	unlogged []int // committed, and not in the log
	tables   int   // created without being logged
	skipped  []int // in the log, and not in the tables

	contents
	placedAt, alteredAt int64 // when these files came here, and users was last altered, by the server's clock

	findings []byte // the keeper's note
}

func (d *statements) ReadNote(ctx context.Context) ([]byte, error) {
	var text []byte
	read := func(answer func()) { text = d.s.findings; answer() }
	if err := d.p.wait(ctx, "database", d.s.data.group+" read note", read); err != nil {
		return nil, err
	}
	return text, nil
}

func (d *statements) WriteNote(ctx context.Context, text []byte) error {
	return d.p.wait(ctx, "database", d.s.data.group+" write note", func(answer func()) {
		d.s.findings = text
		d.s.markNoted(text)
		answer()
	})
}

// newCopy is the id of files that were just made.
func (d *Data) newCopy() string {
	d.copies++
	return fmt.Sprintf("copy%d", d.copies)
}

// backup is the data as clients see them now.
func (k disk) backup() disk {
	k.log, k.unlogged, k.skipped = slices.Clip(k.log[:k.ended]), slices.Clip(k.unlogged), slices.Clip(k.skipped)
	k.received, k.contents = nil, k.clipped()
	return k
}

// rows says by id which writes are in the tables, once some more are applied.
func (d *Data) rows(k disk, more ...int) []bool {
	has := make([]bool, d.written+1)
	for _, ids := range [][]int{k.log, k.unlogged, more} {
		for _, id := range ids {
			has[id] = true
		}
	}
	for _, id := range k.skipped {
		has[id] = false
	}
	return has
}

// rewind cuts off what the source lacks, if the keeper said that it was never acknowledged.
func (s *Server) rewind(source *Server) bool {
	fork, err := strconv.Atoi(s.expected.Fork)
	if !s.n.w.plan.Rewinds || err != nil || fork != common(s.log, source.log) {
		return false
	}
	s.note("cuts off %v", s.log[fork:])
	s.data.cuts(s, s.log[fork:])
	s.log, s.ended = slices.Clip(s.log[:fork]), fork
	return true
}

// skipsHeartbeats lets a deposed primary follow if its errant writes are all heartbeats, as the
// drivers of MariaDB and MySQL do.
func (s *Server) skipsHeartbeats(source *Server) bool {
	fork := common(s.log, source.log)
	if !s.deposed || slices.ContainsFunc(s.log[fork:], func(id int) bool { return s.data.heartbeats[id].Number == 0 }) {
		return false
	}
	s.note("skips the heartbeats %v", s.log[fork:])
	s.log, s.ended = slices.Clip(s.log[:fork]), fork
	return true
}

// courier fetches a copy from another node: [daemon.Copies].
type courier struct{ p *Process }

// parcel is a copy on its way, as JSON.
type parcel struct {
	Log, Unlogged, Skipped []int
	Tables                 int
	Contents               contents
	Lacks                  []int // the acknowledged writes that its source lacked
}

func (s *Server) pack() ([]byte, error) {
	k := s.backup()
	return json.Marshal(parcel{k.log, k.unlogged, k.skipped, k.tables, k.contents, s.data.lacking(s.disk)})
}

func (p *parcel) disk() disk {
	return disk{log: p.Log, ended: len(p.Log), unlogged: p.Unlogged, skipped: p.Skipped, tables: p.Tables,
		contents: p.Contents}
}

func (c *courier) GetOrigin(context.Context, string, string, any) error { return errors.ErrUnsupported }

func (c *courier) Get(ctx context.Context, node, group string) (io.ReadCloser, error) {
	own := c.p.n.w.serverOf(c.p.n, plain(group))
	from := own.data.named(node)
	var stream []byte
	err := (&statements{p: c.p, s: own}).call(ctx, "copy", func(done func(error)) {
		err := errDown
		if from.works() && !own.data.parted {
			own.judgeRebuild()
			stream, err = from.pack()
		}
		done(err)
	})
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(stream)), nil
}

func (d *statements) Send(ctx context.Context, to io.Writer) error {
	var stream []byte
	err := d.now(ctx, "send", func() (err error) { stream, err = d.s.pack(); return err })
	if err == nil {
		_, err = to.Write(stream)
	}
	return err
}

func (d *statements) Replace(ctx context.Context, from io.Reader) error {
	s, w, sent := d.s, d.s.n.w, new(parcel)
	if err := json.NewDecoder(from).Decode(sent); err != nil {
		return err
	}
	return d.call(ctx, "replace", func(done func(error)) {
		if s.writable {
			done(errWritable)
			return
		}
		w.after(w.plan.CopyTime+w.between(500*time.Millisecond, 3*time.Second), func() {
			if s.copying = nil; ctx.Err() != nil || s.stop.Load() != nil {
				done(errDown)
				return
			}
			s.data.replaces(s, sent)
			s.die("gets a new copy")
			s.starts++
			s.disk, s.copy = sent.disk(), s.data.newCopy()
			s.unlisted, s.placedAt = w.now, s.clock().Unix()
			s.noteRebuilt()
			s.begin(true)
			done(nil)
		})
	})
}

// common is how many writes two logs begin with before they part.
func common(a, b []int) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// IsTail and Renew serve a server that can't rewind.
func (d *statements) IsTail(errant database.Errant, fork string) bool {
	return !d.s.n.w.plan.Rewinds && errant.Positions == fork
}

func (d *statements) Renew(ctx context.Context, from io.Reader, _ database.Errant, fork string) error {
	at, err := strconv.Atoi(fork)
	if err != nil {
		return err
	}
	s := d.s
	d.p.tell("renews", func() {
		// A receiver that connected by itself has added writes of the present primary to the tail.
		copied := s.data.rows(s.data.named(s.data.record.Data.Primary).disk)
		tail := slices.Clone(s.log[min(at, len(s.log)):])
		s.data.cuts(s, slices.DeleteFunc(tail, func(id int) bool { return copied[id] }))
	})
	return d.Replace(ctx, from)
}

// The simulation keeps no list of removed transactions, because no decision reads it.
func (*statements) ReadRemovals() ([]string, error) { return nil, nil }
func (*statements) AddRemoval(string)               {}
