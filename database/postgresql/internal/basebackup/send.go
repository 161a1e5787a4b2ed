package basebackup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database/local"
)

// Send writes the archives that follow a header, over a connection for replication. The chapter
// "Streaming Replication Protocol" of PostgreSQL's manual describes the answer, which changed with
// version 15.
func Send(ctx context.Context, conn *pgconn.PgConn, h Header, to io.Writer) error {
	s := sender{to: to, named: len(h.Spaces) > 0, separate: h.Version == "13" || h.Version == "14"}
	command := "BASE_BACKUP (LABEL 'solevip', CHECKPOINT 'fast', WAL, WAIT false)"
	if s.separate {
		command = "BASE_BACKUP LABEL 'solevip' FAST WAL NOWAIT"
	}
	conn.Frontend().Send(&pgproto3.Query{String: command})
	if err := conn.Frontend().Flush(); err != nil {
		return err
	}
	// A context for each message would cost more than the message.
	defer context.AfterFunc(ctx, func() { conn.Conn().Close() })()
	for {
		message, err := conn.ReceiveMessage(context.Background())
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.DataRow:
			if len(m.Values) == 3 { // a tablespace; the other rows are the start and the end
				s.spaces = append(s.spaces, string(m.Values[0]))
			}
		case *pgproto3.CopyOutResponse:
			if s.separate {
				err = s.next()
			}
		case *pgproto3.CopyData:
			err = s.take(m.Data)
		case *pgproto3.ReadyForQuery: // only now is the last archive known to be whole
			return s.end()
		}
		if err != nil {
			return err
		}
	}
}

type sender struct {
	to    io.Writer
	named bool // each archive follows its name
	// separate says that each archive has a COPY of its own, and lacks the empty blocks at its end.
	separate bool
	spaces   []string // whose archives are still to come, in order; the data directory is last
	archive  *local.Framed
}

// endOfArchive are the two empty blocks of the tar format.
var endOfArchive = make([]byte, 1024)

func (s *sender) take(data []byte) (err error) {
	switch {
	case !s.separate && bytes.HasPrefix(data, []byte("n")):
		return s.next()
	case s.archive == nil:
		return errors.New("the server sent data before an archive began")
	case s.separate:
		_, err = s.archive.Write(data)
	case bytes.HasPrefix(data, []byte("d")):
		_, err = s.archive.Write(data[1:])
	}
	return err
}

func (s *sender) next() error {
	if len(s.spaces) == 0 {
		return errors.New("the server sent more archives than it has tablespaces")
	}
	if !s.named && len(s.spaces) > 1 {
		return errNewSpace
	}
	if err := s.end(); err != nil {
		return err
	}
	id := s.spaces[0]
	s.spaces, s.archive = s.spaces[1:], &local.Framed{To: s.to}
	if !s.named {
		return nil
	}
	return json.NewEncoder(s.archive).Encode(id)
}

func (s *sender) end() error {
	if s.archive == nil {
		return nil
	}
	if s.separate {
		_, _ = s.archive.Write(endOfArchive) // Close reports an error
	}
	return s.archive.Close()
}
