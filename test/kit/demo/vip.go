package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// VIP plays faults against solevip and then against keepalived, or against only one of them. It
// fails if solevip let two servers answer although they needed a lease.
func VIP(ctx context.Context, o Options, faults []Fault, only string) error {
	d := &comparison{Options: o, faults: faults}
	if only != lab.Keepalived {
		o.introduce()
		printer{o.Out}.paragraph("Every 2 ms a client probes the VIP, and checks whether both servers hold it (split brain).")
		if err := o.run(ctx, d.solevip); err != nil {
			return err
		}
	}
	if only != lab.Solevip {
		if err := d.tryKeepalived(ctx); err != nil {
			if only == lab.Keepalived || ctx.Err() != nil {
				return fmt.Errorf("keepalived: %w", err)
			}
			d.notes = append(d.notes, fmt.Sprintf("keepalived is left out: %v.", err))
		}
	}
	d.printTable()
	return nil
}

// comparison collects the final table.
type comparison struct {
	Options
	faults  []Fault
	columns []column
	notes   []string
}

func (d *comparison) solevip(ctx context.Context, c *cluster) error {
	c.out.step(1, "The cluster starts")
	holder, err := c.start(ctx)
	if err != nil {
		return err
	}
	c.out.detail("%s holds the VIP.", holder)
	d.noteSizes(c, holder)
	results := map[string]lab.Result{}
	for i, f := range d.faults {
		c.out.step(i+2, f.Name)
		results[f.key], err = c.play(ctx, f, func(ctx context.Context, r lab.Result) error {
			c.out.detail(f.text, r.Holder)
			err := c.report(ctx, r)
			c.out.detail("Measured: %s.", measurements(r))
			if r.Stall > 100*time.Millisecond {
				c.out.detail("This machine was busy: the probes paused for up to %s.", lab.Milliseconds(r.Stall))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	d.columns = append(d.columns, column{fmt.Sprintf("solevip, ttl %v", c.TTL), results})
	return nil
}

func (d *comparison) noteSizes(c *cluster, holder string) {
	memory, errMemory := c.Memory(holder)
	binary, errBinary := os.Stat(c.Binary)
	if errMemory == nil && errBinary == nil && !c.Simulated() {
		d.notes = append(d.notes, fmt.Sprintf("solevip's binary is %.1f MB; on the holder it used %.1f MB of memory.",
			float64(binary.Size())/1e6, float64(memory)/1e6))
	}
}

func (d *comparison) tryKeepalived(ctx context.Context) error {
	if d.Lab.Simulated() {
		return errors.New("it needs a real network interface")
	}
	if exec.CommandContext(ctx, "keepalived", "--version").Run() != nil {
		return errors.New("it is not installed")
	}
	o := d.Options
	o.Lab.Program, o.Lab.Webhook = lab.Keepalived, false
	return o.run(ctx, d.keepalived)
}

func (d *comparison) keepalived(ctx context.Context, c *cluster) error {
	fmt.Fprint(c.out, "\nThe same faults with keepalived\n")
	_, err := c.start(ctx)
	if err != nil {
		return err
	}
	results := map[string]lab.Result{}
	for _, f := range d.faults {
		if f.Name == lab.SwitchedOver.Name {
			continue // keepalived has no such command
		}
		results[f.key], err = c.play(ctx, f, func(_ context.Context, r lab.Result) error {
			fmt.Fprintf(c.out, "   %-26s %s\n", f.Name, measurements(r))
			return nil
		})
		if err != nil {
			return err
		}
	}
	d.columns = append(d.columns, column{fmt.Sprintf("keepalived, advert %v", c.Advert), results})
	d.notes = append(d.notes, fmt.Sprintf("Where keepalived had two holders, it kept them until the demo ended the fault after %v.", faultDuration))
	return nil
}

// play injects a fault, reports the result, and repairs the cluster.
func (c *cluster) play(ctx context.Context, f Fault, report func(context.Context, lab.Result) error) (lab.Result, error) {
	ctx, cancel := stepTimeout(ctx)
	defer cancel()
	r, err := c.Play(ctx, c.observer, f.Fault, f.atLeast)
	if err != nil {
		return r, err
	}
	if err := report(ctx, r); err != nil {
		return r, err
	}
	return r, c.Fix(ctx, c.observer, r)
}
