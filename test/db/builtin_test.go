//go:build linux

package db_test

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/lab"
)

// builtIn is solevip with the support for databases that is built into it.
type builtIn struct{}

func (builtIn) String() string { return "solevip" }

func (builtIn) settings(e engine) string { return e.promise() }

func (builtIn) options(lo *lab.Options, e engine, o options) {
	lo.Group = append(lo.Group, fmt.Sprintf("database: {%s, control: %s/server, alone_after: %s}", e.mapping(), private, cmp.Or(o.alone, "5s")))
	lo.Init = nil // it starts the server itself, as only the ledger knows what it will be
}

func (builtIn) prepare(*bed) error { return nil }

// pair does what docs/databases.md has a reader do with a server that is in use and an empty one.
func (builtIn) pair(b *bed) error {
	filled, empty := members[0], members[1]
	for _, node := range members {
		if _, err := b.RunOn(b.t.Context(), node, private+"/server", "start"); err != nil {
			return err
		}
	}
	if err := b.up(members...); err != nil {
		return err
	}
	if _, err := b.do(filled, append(b.engine.say(accounts), b.engine.say(openByHand)...)...); err != nil {
		return err
	}
	if err := b.gathered(filled); err != nil {
		return err
	}
	if err := b.command(filled, "db", "init", group, "--yes"); err != nil {
		return err
	}
	err := b.awaited("the address is up", func() bool {
		s, err := b.Status(b.t.Context(), filled)
		return err == nil && lab.GroupOf(s).Held
	})
	if err != nil {
		return err
	}
	return b.command(empty, "db", "init", group, "--yes")
}

// gathered waits until all nodes are in the ledger.
func (b *bed) gathered(node string) error {
	return b.awaited("all nodes are in the ledger", func() bool {
		s, err := b.Status(b.t.Context(), node)
		unregistered := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Boot == "" })
		return err == nil && s.Quorum && len(s.Nodes) == len(b.Machines()) && !unregistered
	})
}

// paired waits until the partner may take over, as the status of a member has it.
func (builtIn) paired(b *bed) error {
	var last *api.Database
	err := b.awaited("the partner may take over", func() bool {
		for _, node := range members {
			s, err := b.Status(b.t.Context(), node)
			if err != nil {
				return false
			}
			last = lab.GroupOf(s).Database
			if last == nil || last.Writer == "" || last.Partner == "" {
				return false
			}
			for _, n := range last.Nodes {
				if n.Node == last.Partner && !n.MayTakeOver {
					return false
				}
			}
		}
		return true
	})
	if err != nil {
		err = fmt.Errorf("%w; last: %+v", err, last)
	}
	return err
}
