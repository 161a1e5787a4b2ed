package database

import (
	"fmt"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// Quote is the message of a server or a program that may hold rows or statements.
type Quote struct {
	About   string // what the status says in its place
	Message private.Text
}

// Quotes are the messages that the report leaves out: those of its problems, and that of the last
// step that failed with one. That stays after a success, because the history still names the failure.
func (k *Keeper) Quotes() (out []Quote) {
	for _, p := range k.view().State().Problems {
		if !p.Private.IsZero() {
			out = append(out, Quote{p.Text, p.Private})
		}
	}
	if last := k.quote.Load(); last != nil {
		out = append(out, *last)
	}
	return out
}

// Removals lists the transactions that solevip has removed from this server.
func (k *Keeper) Removals() ([]string, error) { return k.o.Server.ReadRemovals() }

// keepQuote remembers an error's private text, and has the error say how root reads it.
func (k *Keeper) keepQuote(err error) error {
	message := private.Of(err)
	if message.IsZero() {
		return err
	}
	k.quote.Store(&Quote{"the last such failure: " + err.Error(), message})
	return fmt.Errorf("%w; %s", err, k.whereQuoted())
}

func (k *Keeper) whereQuoted() string {
	return fmt.Sprintf("to see the whole message, run as root on %s: %s", k.o.Boot.Node, problem.Solevip("db", "extra", k.o.Group))
}

// DescribeErrant returns an [Errant.Detail]: the number of transactions, and some of the tables
// that they changed.
func DescribeErrant(transactions int, tables []string) string {
	text := fmt.Sprintf("%d transactions", transactions)
	if transactions == 1 {
		text = "1 transaction"
	}
	tables = slices.Compact(slices.Sorted(slices.Values(tables)))
	if len(tables) > shownTables {
		tables = append(tables[:shownTables], "...")
	}
	if len(tables) > 0 {
		text += ", with changes in " + strings.Join(tables, ", ")
	}
	return text
}

const shownTables = 5
