package raftnode

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// Greet connects to a peer as this node would, and sends no request. Its error explains what
// separates the two: the network, a certificate, or a different file.
func Greet(ctx context.Context, o Options, peer string) error {
	c, err := dialOnce(ctx, o, peer)
	if err != nil {
		return err
	}
	return c.Close()
}

// dialOnce opens a request stream without a running node.
func dialOnce(ctx context.Context, o Options, peer string) (net.Conn, error) {
	if o.Dial == nil {
		o.Dial = o.tcp().Dial
	}
	o.knows = arbiter.Version
	return transport.DialOnce(ctx, o.untimed(), o.TLS, o.Dial, peer)
}

// Disk describes the disk of a state directory.
type Disk struct {
	Free      uint64          // bytes
	FewInodes bool            // hardly any file can be created
	Measured  bool            // Free is known, even if the trial failed
	InMemory  bool            // its content is lost at a reboot
	Commits   []time.Duration // how long the log's commits would take
}

const (
	tries = 10
	page  = 4096 // what the log writes at once
)

// TryDisk writes and syncs as the log does: pages, then the one that makes them count. The file that it writes to has no name
// (O_TMPFILE), so that nothing in the directory changes, whatever happens.
func TryDisk(dir string) (d Disk, err error) {
	r, err := room.Measure(dir)
	if err != nil {
		return d, fmt.Errorf("disk of %s: %w", dir, err)
	}
	d.Free, d.FewInodes, d.InMemory, d.Measured = r.Free, r.FewInodes, r.InMemory, true
	f, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return d, fmt.Errorf("create a file to test the disk of %s: %w", dir, err)
	}
	defer f.Close()
	write := func(at int64) error {
		_, err := f.WriteAt(make([]byte, page), at*page)
		return cmp.Or(err, unix.Fdatasync(int(f.Fd())))
	}
	for i := range int64(tries + 1) {
		began := time.Now()
		if err := cmp.Or(write(1), write(0)); err != nil {
			return d, fmt.Errorf("test the disk of %s: %w", dir, err)
		}
		if i > 0 { // the first one makes the file
			d.Commits = append(d.Commits, time.Since(began))
		}
	}
	return d, nil
}
