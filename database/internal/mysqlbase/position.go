package mysqlbase

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/internal/db/lag"
)

// Offset reads binary log coordinates such as "binlog.000007" and "1234". It is zero if either is
// missing.
func Offset(file, position string) lag.Offset {
	at, err := strconv.ParseUint(position, 10, 64)
	if number := logNumber(file); err == nil && number > 0 {
		return lag.Offset{File: number, Byte: at}
	}
	return lag.Offset{}
}

func logNumber(file string) uint64 {
	n, _ := strconv.ParseUint(strings.TrimPrefix(filepath.Ext(file), "."), 10, 64)
	return n
}

// PrimaryPosition returns the end of the binary log, with the sizes of the files before it. It reads
// the file system, because SHOW BINARY LOGS needs a lock that waiting commits may hold.
func (h *Host) PrimaryPosition(gtid, index string) *lag.Position {
	p := &lag.Position{GTID: gtid}
	if !filepath.IsAbs(index) {
		index = filepath.Join(h.o.Data, index)
	}
	files, _ := logfile.Index(index, h.o.Data) // without it the lag in bytes is unknown
	for i, file := range slices.Backward(files) {
		switch info, err := os.Stat(file); {
		case err != nil || len(p.Sizes) == lag.MaxFiles:
			return p
		case i == len(files)-1:
			p.At = lag.Offset{File: logNumber(file), Byte: uint64(info.Size())}
		case logNumber(file)+1 == logNumber(files[i+1]):
			p.Sizes = append(p.Sizes, uint64(info.Size()))
		default:
			return p
		}
	}
	return p
}
