package mysqlbase

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/lag"
	"github.com/solevip/solevip/database/internal/logfile"
)

// offset reads binary log coordinates such as "binlog.000007" and "1234". It is zero if either is
// missing.
func offset(file, position string) lag.Offset {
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
	files, _ := h.logs(index) // without it the lag in bytes is unknown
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

// logs returns the paths in an index of binary logs, oldest first.
func (h *Host) logs(index string) ([]string, error) {
	if !filepath.IsAbs(index) {
		index = filepath.Join(h.o.Data, index)
	}
	return logfile.Index(index, h.o.Data)
}

// ReplicaPosition returns how far a replica has received and applied its source's log.
func ReplicaPosition(gtid string, status map[string]string) *lag.Position {
	return &lag.Position{
		GTID:     gtid,
		At:       offset(column(status, "relay_source_log_file"), column(status, "exec_source_log_pos")),
		Received: offset(column(status, "source_log_file"), column(status, "read_source_log_pos")),
	}
}

// The command by which a replica asks for the binary log, and the first byte of a refusal.
const (
	comBinlogDump = 0x12
	dumpToTheEnd  = 1 // a flag: the server doesn't wait for more events
	errorPacket   = 0xff
)

// BeginDump asks for the binary log from a position, as a replica with some user variables would,
// and hangs up at the first answer. It serves for what the server does when a replica connects.
func (h *Host) BeginDump(ctx context.Context, variables, file string, position uint32) error {
	var wire net.Conn // the driver has no such command, and reads nothing between two statements
	c := &Session{}
	if err := h.squeezeIn(ctx, true, func() (err error) {
		c.link, wire, err = h.connectHere(ctx)
		return err
	}); err != nil {
		return fmt.Errorf("connect to %s: %w", h.kind.Name, err)
	}
	c.Conn = c.link.conn
	defer c.Close()
	if err := c.Exec(ctx, "SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', "+variables); err != nil {
		return err
	}
	defer wire.Close()
	defer context.AfterFunc(ctx, func() { wire.Close() })()
	if err := requestDump(wire, file, position); err != nil {
		return fmt.Errorf("request for the binary log: %w", because(ctx, err))
	}
	return nil
}

func requestDump(wire io.ReadWriter, file string, position uint32) error {
	body := binary.LittleEndian.AppendUint32([]byte{comBinlogDump}, position)
	body = binary.LittleEndian.AppendUint16(body, dumpToTheEnd)
	body = binary.LittleEndian.AppendUint32(body, 0) // the server_id of no replica
	body = append(body, file...)
	// A packet begins with three bytes of length, and its number in the exchange.
	if _, err := wire.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
		return err
	}
	var answer [7]byte
	if _, err := io.ReadFull(wire, answer[:]); err != nil {
		return err
	}
	if answer[4] == errorPacket {
		return fmt.Errorf("error %d", binary.LittleEndian.Uint16(answer[5:]))
	}
	return nil
}

// quickLog is how many bytes of a binary log a server reads in less time than it begins a new one.
const quickLog = 1 << 20

// PrepareSwap does the work of [database.Driver.PrepareSwap]; status is the statement that shows the
// end of the binary log. For a replica that connects by GTID the server reads its current file from
// the beginning, which takes seconds for a full one. So it begins a new file.
func (h *Host) PrepareSwap(ctx context.Context, status string) error {
	c, err := h.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	log, err := c.Row(ctx, status)
	if size, _ := strconv.Atoi(log["position"]); size <= quickLog {
		return err
	}
	return c.Exec(ctx, "FLUSH LOCAL BINARY LOGS")
}
