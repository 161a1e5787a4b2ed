package db_test

import (
	"os"
	"strings"
)

// secretValue is in the row of [secretWrite]. No position or time has these digits.
const secretValue = "1770077007"

// onlyRootReads finds a value in the answer of db extra, and nowhere else on any node.
func (b *bed) onlyRootReads(node, value string) {
	b.t.Helper()
	b.await("db extra shows "+value, func() bool {
		out, _ := b.ask(node, "db", "extra", group)
		return strings.Contains(out, value)
	})
	b.tells(node, "solevip db extra "+group)
	for _, asked := range []string{"db1", "db2", "arb"} {
		log, err := os.ReadFile(b.Log(asked))
		b.must(err)
		texts := map[string]string{"the log": string(log)}
		for _, command := range []string{"status -o json", "db status", "history -o json", "ledger export"} {
			texts[command], _ = b.ask(asked, strings.Fields(command)...) // a node may be off
		}
		for place, text := range texts {
			if strings.Contains(text, value) {
				b.t.Errorf("%s on %s has %s:\n%s", place, asked, value, text)
			}
		}
	}
}
