package locate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"

	"github.com/solevip/solevip/database"
)

// Place is where a server is. For PostgreSQL, Socket is a directory.
type Place struct {
	Unit   string `json:"Unit"`
	Data   string `json:"Data"`
	Socket string `json:"Socket"`
	Port   uint16 `json:"Port"`
}

// or fills the empty fields from q.
func (p Place) or(q Place) Place {
	return Place{Unit: cmp.Or(p.Unit, q.Unit), Data: cmp.Or(p.Data, q.Data), Socket: cmp.Or(p.Socket, q.Socket), Port: cmp.Or(p.Port, q.Port)}
}

// compare names the first key that is set and differs from the server's value.
func compare(keys, is Place) error {
	return cmp.Or(compareKey("data", keys.Data, is.Data), compareKey("port", keys.Port, is.Port), compareKey("socket", keys.Socket, is.Socket))
}

func compareKey[T comparable](key string, want, is T) error {
	var unset T
	if want == unset || want == is {
		return nil
	}
	return &database.LoginError{Message: fmt.Sprintf("database.%s is %v, but the server uses %v", key, want, is), NotFound: true}
}

// Found is the result of a search, and as JSON the record for later ones.
type Found struct {
	Place
	Configured Place `json:"Configured"` // what the server's own configuration said

	PID         int    `json:"-"` // 0 unless the server was seen listening
	BackendPort uint16 `json:"-"` // the server's own port, if it doesn't listen on that of the key
}

// ReadRecord returns zero for a missing or damaged record, which the daemon then writes again.
func ReadRecord(path string) (f Found) {
	text, _ := os.ReadFile(path)
	_ = json.Unmarshal(text, &f)
	return f
}

func sameFile(a, b string) bool {
	one, _ := os.Stat(a)
	other, _ := os.Stat(b)
	return os.SameFile(one, other)
}
