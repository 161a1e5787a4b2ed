package db_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// amongGroups is solevip with further groups, which have one VIP each and no database.
type amongGroups struct {
	builtIn
	further int
}

func (m amongGroups) options(lo *lab.Options, e engine, o options) {
	lo.Extra, lo.Single = m.further, true
	m.builtIn.options(lo, e, o)
}

// BenchmarkCommands times the commands that need a database. Its namesake in test/bench has the others.
func BenchmarkCommands(b *testing.B) {
	table := figures.Table{Head: []string{"what"}}
	sizes := []int{1, 1000}
	for _, groups := range sizes {
		column := fmt.Sprint("groups: ", groups)
		table.Head = append(table.Head, column, column+", processor")
	}
	for i, groups := range sizes {
		b.Run(fmt.Sprint("mariadb ", groups), func(t *testing.B) {
			for t.Loop() {
				b := newMachines(t, amongGroups{further: groups - 1}, options{})
				b.must(b.by.pair(b))
				b.must(b.by.paired(b))
				for _, command := range []string{
					"db status", "db status -o json", "db verify db", "db extra db", "db rebuild db --dry-run",
				} {
					elapsed, processor, err := b.TimeWork(members[1], 9, func() {
						_, err := b.Ask(t.Context(), members[1], "", strings.Fields(command)...)
						b.must(err)
					})
					b.must(err)
					table.Set(command, table.Head[1+2*i], ms(elapsed))
					table.Set(command, table.Head[2+2*i], ms(processor))
				}
			}
		})
	}
	if err := figures.Print(table.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}
