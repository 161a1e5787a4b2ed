package examine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// This file has the findings that solevip check adds to those of package config.

// WarningsHere returns the warnings of a file that was read for all nodes. If this machine is one of
// them, it leaves out what is missing here and only others need, such as its own BMC's password.
func WarningsHere(conf config.Config) []config.Problem {
	var names []string
	for _, n := range conf.Cluster.Nodes {
		names = append(names, n.Name)
	}
	name, _ := app.NodeName("", names) // an unclear host name is no node's
	self, isNode := conf.Node(name)
	return slices.DeleteFunc(slices.Clone(conf.Warnings), func(p config.Problem) bool {
		switch {
		case !isNode || p.Code != problem.PathUnusable:
			return false
		case p.Section == "fencing":
			return self.Role == config.Arbiter || strings.HasPrefix(p.Key, "fencing."+name+".levels[")
		}
		return slices.ContainsFunc(conf.Groups, func(g config.Group) bool { return g.Name == p.Group && !g.MayHold(name) })
	})
}

// OtherLedger warns if a file names another ledger than the state directory belongs to. That is no
// error, because it is normal while a ledger is being moved.
func OtherLedger(file, stateDir string, conf config.Config) config.Errors {
	if !conf.Protected() {
		return nil
	}
	note, err := lineage.Read(stateDir)
	if err != nil {
		return nil // the directory is root's
	}
	doubt := lineage.Check(stateDir, note, lineage.PlaceOf(conf))
	if doubt == nil || !doubt.Certain() {
		return nil
	}
	p := config.Problem{Code: problem.OtherLedger, File: file, Key: "ledger", Section: "ledger", What: doubt.What(), Hint: doubt.Remedy()}
	if note.Seal != "" {
		p.Hint = "finish the migration: solevip ledger import with this configuration, then restart the daemons, holders last"
	}
	return config.Errors{p}
}

// Misdirected lists the fence devices that the running daemon found to cut the wrong node. It skips
// nodes whose fencing differs from the daemon's file.
func Misdirected(ctx context.Context, file string, is reload.InForce) (all []config.Problem) {
	if !is.Known || input.IsSpecial(file) { // a pipe cannot be read again
		return nil
	}
	text, errFile := config.Read(file)
	next, errParse := config.Parse(file, text, config.Options{})
	status, errStatus := api.NewClient(is.RunDir).Status(ctx)
	if errors.Join(errFile, errParse, errStatus) != nil {
		return nil
	}
	for _, n := range status.Nodes {
		was, _ := is.Conf.FencingOf(n.Name)
		if will, _ := next.FencingOf(n.Name); !reflect.DeepEqual(was, will) {
			continue
		}
		for _, p := range n.FencePaths {
			if p.Cuts != "" {
				all = append(all, config.Problem{
					Code: problem.FileMistake, Section: "fencing",
					File: file, Key: "fencing." + n.Name, What: fmt.Sprintf("fence device %s controls the power of %s, not %s", p.Device, p.Cuts, n.Name), Hint: "correct the device's address",
				})
			}
		}
	}
	return all
}

// MissingServers lists the database servers that the next daemon could not use. They refuse a
// reload, unless the running daemon is without them already.
func MissingServers(ctx context.Context, file, node string, is reload.InForce, away reload.Excluded, conf *config.Config) (refusals config.Errors) {
	for _, g := range conf.Groups {
		if g.Database == nil || !g.MayHold(node) {
			continue
		}
		_, err := databases.LocalDriver(g, is.RunDir, slog.New(slog.DiscardHandler)) // an unused driver needs no Stop
		err = cmp.Or(away.OfDatabase(g.Name), err)
		p := config.Problem{Code: problem.ServerNotFound, File: file, Key: "groups." + g.Name + ".database", Section: config.SectionDatabase, What: fmt.Sprint(err)}
		if err != nil && is.Known && !runsWithout(ctx, is.RunDir, g.Name) {
			p.Code, p.Hint = problem.FileCannotReload, "correct that, and reload again"
			refusals = append(refusals, p)
		} else if err != nil {
			conf.Warnings = append(conf.Warnings, p)
		}
	}
	return refusals
}

func runsWithout(ctx context.Context, runDir, group string) bool {
	s, _ := api.NewClient(runDir).Status(ctx)
	return slices.ContainsFunc(s.Groups, func(g api.Group) bool {
		return g.Name == group && g.Database != nil && g.Database.Server != nil &&
			slices.ContainsFunc(g.Database.Server.Problems, func(p api.DatabaseProblem) bool { return p.Code == problem.ServerNotFound })
	})
}

// NewBoots says what a node's new boot proves, for the groups whose file decides that.
func NewBoots(c config.Config) []string {
	var out []string
	add := func(what string, chosen func(config.Group) bool) {
		if names := fenced(c, chosen); len(names) > 0 {
			out = append(out, strings.Join(names, ", ")+": "+what)
		}
	}
	add("a reboot doesn't count as fencing (accept has no new-boot): a node that comes back after a crash is still fenced before its group is taken over",
		func(g config.Group) bool { return !g.CountsNewBoot() })
	add("a reboot counts as fencing, even on a virtual machine (accept has new-boot): the hypervisor must confirm that the old host is powered off before it starts the machine elsewhere",
		func(g config.Group) bool { return g.NewBootAnywhere })
	return out
}

// fenced lists the chosen groups that have protection fence.
func fenced(c config.Config, chosen func(config.Group) bool) []string {
	var out []string
	for _, g := range c.Groups {
		if g.Protection == config.ProtectFence && chosen(g) {
			out = append(out, g.Name)
		}
	}
	return out
}
