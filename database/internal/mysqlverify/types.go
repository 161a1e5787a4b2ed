package mysqlverify

import "github.com/solevip/solevip/database/verify"

// family is a group of column types that are read in the same way.
type family int

const (
	other family = iota // such as TEXT, BLOB, JSON, ENUM, SET and the spatial types

	// These can bound a span.
	integer
	decimal
	temporal
	address // MariaDB's UUID, INET4 and INET6
	characters
	octets

	float
	bits
	vector
)

var families = map[string]family{
	"tinyint": integer, "smallint": integer, "mediumint": integer, "int": integer, "bigint": integer,
	"decimal": decimal, "year": decimal,
	"date": temporal, "datetime": temporal, "timestamp": temporal, "time": temporal,
	"uuid": address, "inet4": address, "inet6": address,
	"char": characters, "varchar": characters,
	"binary": octets, "varbinary": octets,
	"float": float, "double": float,
	"bit": bits, "vector": vector,
}

func familyOf(c verify.Column) family { return families[c.Type] }

// canBound reports whether a literal compares with the column in the order of its index.
func canBound(c verify.Column) bool { return familyOf(c) >= integer && familyOf(c) <= octets }
