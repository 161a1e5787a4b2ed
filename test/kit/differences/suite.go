package differences

import "testing"

// Run checks everything on one pair, with one seed. The pair differs afterwards.
func Run(t *testing.T, p Pair) {
	t.Run("tables are divided exactly", func(t *testing.T) { DividesTablesExactly(t, p) })
	t.Run("a read gives way", func(t *testing.T) { GivesWay(t, p) })
	t.Run("unlogged DDL is a lock", func(t *testing.T) { WaitsForUnloggedDDL(t, p) })
	t.Run("connections are spared", func(t *testing.T) { SparesConnections(t, p) })
	t.Run("definitions are dated", func(t *testing.T) { DatesEachDefinition(t, p) })
	t.Run("planted differences are found", func(t *testing.T) { FindsWhatIsPlanted(t, p, 1) })
}
