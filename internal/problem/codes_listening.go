package problem

// These concern the addresses at which a database server accepts connections.
const (
	DatabaseNotListening   Code = "database-not-listening"
	DatabaseOpenEverywhere Code = "database-open-everywhere"
	DatabaseFilterFailed   Code = "database-filter-failed"
)
