package verify

// Request is what an operator asks of one replica's daemon.
type Request struct {
	// Tables limits the comparison to tables whose SCHEMA.TABLE matches one of these patterns, in which
	// * stands for any text. A pattern without a dot names a schema. One that matches nothing is an error.
	Tables []string `json:"tables,omitempty"`
}

// Progress is how far a comparison has come. The bytes are estimates.
type Progress struct {
	Objects      int   `json:"objects"`
	TotalObjects int   `json:"total_objects"`
	Bytes        int64 `json:"bytes"`
	TotalBytes   int64 `json:"total_bytes"`
}

// objectCost is how many bytes could be read in the time that an object's definition takes.
const objectCost = 256 << 10

// Percent is the share of the work that is done.
func (p Progress) Percent() int {
	done, total := p.Bytes+int64(p.Objects)*objectCost, p.TotalBytes+int64(p.TotalObjects)*objectCost
	return int(min(100, 100*done/max(total, 1)))
}

// Result is the end of a comparison. Its lists are sorted by name.
type Result struct {
	// Physical is that of the [Catalog]. SeriesDiffer says that only the definitions' outlines were compared.
	Physical     bool `json:"physical,omitempty"`
	SeriesDiffer bool `json:"series_differ,omitempty"`

	Objects int   `json:"objects"` // including the tables
	Tables  int   `json:"tables"`
	Rows    int64 `json:"rows"`

	Differences []Difference `json:"differences,omitempty"`
	Skipped     []Skipped    `json:"skipped,omitempty"`
}

// How says in which way an object differs. Its values appear in the output of db verify.
type How string

// The ways.
const (
	Missing           How = "missing" // on the replica
	Extra             How = "extra"   // only the replica has it
	DefinitionDiffers How = "definition"
	RowsDiffer        How = "rows"
)

// Difference is an object that is proved to differ.
type Difference struct {
	Name  Name `json:"name"`
	How   How  `json:"how"`
	Local bool `json:"local,omitempty"` // see [Object.Local]
	// Primary and Replica are the [Description.Detail] of each server.
	Primary string `json:"primary,omitempty"`
	Replica string `json:"replica,omitempty"`
	// Ranges contain the rows that differ. A table without a key has none.
	Ranges []Range `json:"ranges,omitempty"`
	// More says that the table's comparison was stopped early, so further rows may differ.
	More  bool  `json:"more,omitempty"`
	Times Times `json:"times,omitzero"` // on the primary
}

// Skipped is an object that was not compared completely.
type Skipped struct {
	Name Name `json:"name"`
	Why  Skip `json:"why"`
}
