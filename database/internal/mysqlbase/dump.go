package mysqlbase

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
)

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
