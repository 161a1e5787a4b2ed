// Package unfiltered carries node ports over an upgrade from release 0.5.0, which translated them
// before the host's firewall. Such a firewall may never have opened the node port. So a port keeps
// the old way until that is known to cut off no client, or until the operator ends it.
//
// The package writes no firewall rule, and concerns no port that was added later.
package unfiltered

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Port is a group's node port, and the port of its server.
type Port struct {
	Group          string
	Number, Server uint16
}

// Ports are the node ports that were unfiltered when the daemon started. Each has a file in dir,
// which is empty until the firewall has been examined. dir itself marks the node as upgraded.
type Ports struct {
	dir  string
	list []Port
	log  *slog.Logger

	settled time.Time // until then, rules that cut off nobody may be only a part of the firewall
}

// bootTime is how long after the daemon's start a firewall may still be loading its rules.
const bootTime = time.Minute

const note = "This node port bypasses the firewall's rules for it. Open it to the clients, then delete this file.\n"

// Load returns the unfiltered ones among a node's ports. At the first start after an upgrade, those
// are the ports for which existed is true. reloaded says that an earlier daemon ran until now.
func Load(stateDir string, all []Port, existed func(Port) bool, reloaded bool, log *slog.Logger) Ports {
	p := Ports{dir: filepath.Join(stateDir, "unfiltered-ports"), log: log, settled: time.Now().Add(bootTime)}
	files, err := os.ReadDir(p.dir)
	if err != nil {
		if reloaded {
			p.settled = time.Time{}
		}
		p.list = slices.DeleteFunc(slices.Clone(all), func(port Port) bool { return !existed(port) })
		if err := p.create(); err != nil {
			log.Warn("can't record which node ports are from before the upgrade", "error", err)
		}
	}
	for _, f := range files {
		file := filepath.Join(p.dir, f.Name())
		if i := slices.IndexFunc(all, func(port Port) bool { return p.file(port) == file }); i >= 0 {
			p.list = append(p.list, all[i])
		} else {
			_ = os.Remove(file) // the next start tries again
		}
	}
	return p
}

// create makes the directory appear with all its files, even after a crash.
func (p Ports) create() error {
	draft := Ports{dir: p.dir + ".new"}
	err := errors.Join(os.RemoveAll(draft.dir), os.Mkdir(draft.dir, 0o700))
	for _, port := range p.list {
		err = errors.Join(err, durable.WriteFile(draft.file(port), nil))
	}
	if err != nil {
		return err
	}
	return errors.Join(os.Rename(draft.dir, p.dir), durable.SyncDir(filepath.Dir(p.dir)))
}

func (p Ports) file(port Port) string { return filepath.Join(p.dir, strconv.Itoa(int(port.Number))) }

// Numbers lists the ports.
func (p Ports) Numbers() (all []uint16) {
	for _, port := range p.list {
		all = append(all, port.Number)
	}
	return all
}

// Problems reports the ports that wait for the operator.
func (p Ports) Problems(node string) (all []problem.Problem) {
	for _, port := range p.list {
		if info, err := os.Stat(p.file(port)); err == nil && info.Size() > 0 {
			all = append(all, problem.Problem{
				Code: problem.NodePortUnfiltered, Group: port.Group, Node: node,
				What: fmt.Sprintf("node_port %d of %s still bypasses the firewall's rules for that port on %s",
					port.Number, port.Group, node),
				Remedy:  fmt.Sprintf("open TCP port %d to your clients in that firewall, then", port.Number),
				Command: problem.Command("rm", p.file(port)), RunOn: node,
			})
		}
	}
	return all
}

// Watch puts each port behind the firewall once that cuts off no client, or once its file is
// deleted. It returns when none is left. The function filter reports false if it must be called again.
func (p Ports) Watch(ctx context.Context, cutsOff func(context.Context, Port) bool, filter func(uint16) (bool, error)) {
	if _, err := os.Stat(p.dir); err != nil {
		return // nobody has deleted the files: they could not be written
	}
	isDone := func(port Port) (done bool) {
		text, err := os.ReadFile(p.file(port))
		if len(text) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false
		}
		stays := err == nil && cutsOff(ctx, port)
		if ctx.Err() != nil || err == nil && !stays && time.Now().Before(p.settled) {
			return false
		}
		if !stays {
			if done, err = filter(port.Number); err != nil {
				p.log.Error("can't put the node port behind the firewall", "port", port.Number, "error", err)
			}
		}
		// If either change of the file fails, the firewall is examined again.
		if done {
			p.log.Info("the firewall's rules for the node port apply from now on", "port", port.Number)
			_ = os.Remove(p.file(port))
		} else if stays || err != nil {
			_ = os.WriteFile(p.file(port), []byte(note), 0o600)
		}
		return done
	}
	left := slices.DeleteFunc(slices.Clone(p.list), isDone)
	for len(left) > 0 && sleep.For(ctx, time.Second) {
		left = slices.DeleteFunc(left, isDone)
	}
}
