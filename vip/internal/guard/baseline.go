package guard

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/vip/internal/subject"
)

// baseline remembers the tables as the guard installed them, to detect changes by other programs.
// The guard's own changes update only their part of it, so that a foreign change elsewhere is still
// found.
type baseline struct {
	conn   *conn
	layout *layout

	valid      bool                 // the tables are installed, and the fields below are known
	tables     map[byte]table       // by family
	rules      map[chainID][]uint64 // the handles of each chain's rules
	generation uint32               // of the ruleset, when the tables were last seen intact
}

// record makes the current tables and the rules of these chains the baseline.
func (b *baseline) record(chains []*nftables.Chain) error {
	gen, err := b.conn.generation()
	if err != nil {
		return err
	}
	rules := map[chainID][]uint64{}
	for _, c := range chains {
		if rules[idOf(c)], err = b.conn.ruleHandles(idOf(c)); err != nil {
			return err
		}
	}
	tables, err := b.conn.tables()
	if err != nil {
		return err
	}
	b.tables, b.rules, b.generation, b.valid = tables, rules, gen, true
	return nil
}

// invalidate makes the tables count as altered until the next record.
func (b *baseline) invalidate() { b.valid = false }

// intact reports whether the tables match the baseline. It costs one request while no ruleset
// changes.
func (b *baseline) intact() (bool, error) {
	gen, err := b.conn.generation()
	if err != nil {
		return false, err
	}
	if !b.valid || gen == b.generation {
		return b.valid, nil
	}
	tables, err := b.conn.tables()
	if err != nil || !maps.Equal(tables, b.tables) {
		return false, err
	}
	for chain, want := range b.rules {
		have, err := b.conn.ruleHandles(chain)
		if errors.Is(err, unix.ENOENT) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if !slices.Equal(have, want) {
			return false, nil
		}
	}
	for set, want := range b.layout.fixed() {
		have := map[subject.Key]bool{}
		if err := b.conn.elements(set, func(s subject.Key, _ time.Duration) { have[s] = true }); err != nil {
			return false, nil // a set that can't be read counts as altered
		}
		if len(have) != len(want) || slices.ContainsFunc(want, func(s subject.Key) bool { return !have[s] }) {
			return false, nil
		}
	}
	b.generation = gen
	return true, nil
}

// commitElements commits changes to live elements, which are no part of the baseline. If no other
// transaction came in between, it advances the generation, so that intact stays cheap.
func (b *baseline) commitElements(messages []netlink.Message) error {
	before, err := b.conn.generation()
	if err != nil {
		return err
	}
	if err := b.conn.commit(&batch{messages: messages}); err != nil {
		return fmt.Errorf("nftables table %s: %w", b.conn.table, err)
	}
	if b.valid && before == b.generation {
		after, err := b.conn.generation()
		if err != nil {
			return err
		}
		if after == before+1 {
			b.generation = after
		}
	}
	return nil
}

// recordChain adds a chain to the baseline, or updates its rules there.
func (b *baseline) recordChain(c *nftables.Chain) error {
	handles, err := b.conn.ruleHandles(idOf(c))
	if err == nil && b.valid {
		b.rules[idOf(c)] = handles
	}
	return err
}

func (b *baseline) forgetChain(c *nftables.Chain) { delete(b.rules, idOf(c)) }

// recordAppended adds the last count rules of a chain to the baseline, and returns their handles.
// If the chain grew by any other number it adds none, and the tables count as altered.
func (b *baseline) recordAppended(c *nftables.Chain, count int) (added []uint64, err error) {
	handles, err := b.conn.ruleHandles(idOf(c))
	if known := b.rules[idOf(c)]; len(handles) == len(known)+count {
		added = handles[len(known):]
		b.rules[idOf(c)] = append(known, added...)
	}
	return added, err
}

func (b *baseline) forgetRules(c *nftables.Chain, handles []uint64) {
	b.rules[idOf(c)] = slices.DeleteFunc(b.rules[idOf(c)], func(h uint64) bool { return slices.Contains(handles, h) })
}
