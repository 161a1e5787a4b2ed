package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// disk is a server's data. Its slices are only appended to, so others may keep a part of one.
type disk struct {
	copy  string // identifies these files
	log   []int  // committed
	ended int    // how many of them are known not to be this server's alone; a replica that starts drops the rest
}

// newCopy is the id of files that were just made.
func (d *Data) newCopy() string {
	d.copies++
	return fmt.Sprintf("copy%d", d.copies)
}

// backup is the data as clients see them now.
func (k disk) backup() disk {
	k.log = slices.Clip(k.log[:k.ended])
	return k
}

// courier fetches a copy from another node: [daemon.Copies].
type courier struct{ p *Process }

// parcel is a copy on its way. It has no bytes to read.
type parcel struct {
	io.ReadCloser
	disk disk
}

func (*parcel) Close() error { return nil }

func (c *courier) Get(ctx context.Context, node, group string) (io.ReadCloser, error) {
	own := c.p.n.w.serverOf(c.p.n, plain(group))
	from, out := own.data.named(node), &parcel{}
	err := (&statements{c.p, own}).call(ctx, "copy", func(done func(error)) {
		if !from.works() || own.data.parted {
			done(errDown)
			return
		}
		out.disk = from.backup()
		done(nil)
	})
	return out, err
}

func (d *statements) Send(context.Context, io.Writer) error { return errors.ErrUnsupported }

func (d *statements) Replace(ctx context.Context, from io.Reader) error {
	s, w, sent := d.s, d.s.n.w, from.(*parcel)
	return d.call(ctx, "replace", func(done func(error)) {
		w.after(w.between(500*time.Millisecond, 3*time.Second), func() {
			if ctx.Err() != nil || s.stop.Load() != nil {
				done(errDown)
				return
			}
			s.die("gets a new copy")
			s.starts++
			s.disk, s.copy = sent.disk, s.data.newCopy()
			s.begin(true)
			done(nil)
		})
	})
}
