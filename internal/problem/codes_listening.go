package problem

// These concern the addresses at which a database server accepts connections.
const (
	DatabaseNotListening   Code = "database-not-listening"
	DatabaseUnanswered     Code = "database-vip-unanswered"
	DatabaseOpenEverywhere Code = "database-open-everywhere"
	DatabaseFilterFailed   Code = "database-filter-failed"
)

// LacksListener reports whether a node's server doesn't listen where the group's clients arrive. Of
// [DatabaseNotListening], only such a problem has that address as its device.
func (p Problem) LacksListener() bool {
	return p.Code == NodePortUnserved || p.Code == DatabaseNotListening && p.Device != ""
}
