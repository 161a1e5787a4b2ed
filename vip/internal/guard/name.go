package guard

import (
	"fmt"
	"hash/fnv"
	"strings"
)

const tablePrefix = "solevip_"

// TableName turns a cluster's name into a table name that nft can write. An altered name gets a
// hash of the original, so that two clusters never share a table.
func TableName(cluster string) string {
	clean := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '_':
			return r
		}
		return '_'
	}, cluster)
	if clean == cluster {
		return tablePrefix + clean
	}
	sum := fnv.New32a()
	sum.Write([]byte(cluster))
	return fmt.Sprintf(tablePrefix+"%s_%08x", clean, sum.Sum32())
}
