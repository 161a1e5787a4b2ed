package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// talk is the exchange with one client.
type talk struct {
	client   *pgproto3.Backend
	server   *pgconn.PgConn
	prepared map[string]string // statements by name
	bound    string            // the statement for the next Execute, with its parameters
}

// serve ends at the first error, which the client gets: pg_rewind goes on after none.
func (r *Relay) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	t := talk{client: pgproto3.NewBackend(conn, conn), prepared: map[string]string{}}
	_, err := t.client.ReceiveStartupMessage()
	if err == nil {
		err = r.fresh(ctx)
	}
	if err == nil {
		t.server = r.server.PgConn
		t.greet()
	}
	for err == nil {
		if err = t.client.Flush(); err == nil {
			err = t.answer(ctx)
		}
	}
	t.client.Send(&pgproto3.ErrorResponse{Severity: "FATAL", Code: "08006", Message: err.Error()})
	t.client.Flush()
}

func (t *talk) greet() {
	t.client.Send(&pgproto3.AuthenticationOk{})
	for _, name := range []string{"server_version", "client_encoding", "standard_conforming_strings"} {
		t.client.Send(&pgproto3.ParameterStatus{Name: name, Value: t.server.ParameterStatus(name)})
	}
	t.ready()
}

func (t *talk) ready() { t.client.Send(&pgproto3.ReadyForQuery{TxStatus: t.server.TxStatus()}) }

func (t *talk) answer(ctx context.Context) error {
	message, err := t.client.Receive()
	if err != nil {
		return err
	}
	switch m := message.(type) {
	case *pgproto3.Query:
		if err = t.query(ctx, m.String); err == nil {
			t.ready()
		}
	case *pgproto3.Parse:
		t.prepared[m.Name] = m.Query
		t.client.Send(&pgproto3.ParseComplete{})
	case *pgproto3.Bind:
		t.bound, err = cursor(t.prepared[m.PreparedStatement], m)
		t.client.Send(&pgproto3.BindComplete{})
	case *pgproto3.Describe: // the description goes with the rows
	case *pgproto3.Execute:
		err = t.execute(ctx)
	case *pgproto3.Sync:
		t.ready()
	default:
		err = fmt.Errorf("solevip doesn't relay %T", m)
	}
	return err
}

// query passes a simple query on.
func (t *talk) query(ctx context.Context, text string) error {
	if strings.HasPrefix(text, "COPY ") {
		return t.copyIn(ctx, text)
	}
	results := t.server.Exec(ctx, text)
	for results.NextResult() {
		result := results.ResultReader()
		t.describe(result)
		tag, err := t.rows(result)
		if err != nil {
			return errors.Join(err, results.Close())
		}
		t.client.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag.String())})
	}
	return results.Close()
}

// copyIn takes the list of the parts of files that version 13 sends.
func (t *talk) copyIn(ctx context.Context, text string) error {
	t.client.Send(&pgproto3.CopyInResponse{})
	if err := t.client.Flush(); err != nil {
		return err
	}
	var lines bytes.Buffer
	for {
		message, err := t.client.Receive()
		switch m := message.(type) {
		case *pgproto3.CopyData:
			lines.Write(m.Data)
		case *pgproto3.CopyDone:
			tag, err := t.server.CopyFrom(ctx, &lines, text)
			if err == nil {
				t.client.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag.String())})
			}
			return err
		default:
			return errors.Join(errors.New("the file list was cut short"), err)
		}
	}
}

var parameter = regexp.MustCompile(`\$[1-9]\b`)

// cursor declares a statement with its parameters. Only a cursor gives a simple query binary rows.
func cursor(statement string, m *pgproto3.Bind) (string, error) {
	if len(m.ResultFormatCodes) != 1 || m.ResultFormatCodes[0] != pgproto3.BinaryFormat || len(m.ParameterFormatCodes) > 0 {
		return "", errors.New("solevip relays only text parameters and binary rows")
	}
	return "DECLARE relayed BINARY NO SCROLL CURSOR FOR " + parameter.ReplaceAllStringFunc(statement, func(word string) string {
		n, _ := strconv.Atoi(word[1:])
		if n > len(m.Parameters) || m.Parameters[n-1] == nil {
			return "NULL"
		}
		return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(string(m.Parameters[n-1])) + "'"
	}), nil
}

// fetches take one row each. The server would put the rows of a larger one into a temporary file.
var fetches = strings.Repeat("FETCH relayed;", 128)

func (t *talk) execute(ctx context.Context) error {
	if err := t.server.Exec(ctx, "BEGIN; "+t.bound).Close(); err != nil {
		return err
	}
	for first, more := true, true; more; {
		results := t.server.Exec(ctx, fetches)
		for ; results.NextResult(); first = false {
			result := results.ResultReader()
			if first {
				t.describe(result)
			}
			tag, err := t.rows(result)
			if err != nil {
				return errors.Join(err, results.Close())
			}
			more = tag.RowsAffected() > 0
		}
		if err := results.Close(); err != nil {
			return err
		}
	}
	if err := t.server.Exec(ctx, "COMMIT").Close(); err != nil {
		return err
	}
	t.client.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT")})
	return nil
}

func (t *talk) describe(result *pgconn.ResultReader) {
	var fields []pgproto3.FieldDescription
	for _, f := range result.FieldDescriptions() {
		fields = append(fields, pgproto3.FieldDescription{
			Name: []byte(f.Name), DataTypeOID: f.DataTypeOID, DataTypeSize: f.DataTypeSize, TypeModifier: f.TypeModifier, Format: f.Format,
		})
	}
	if fields != nil {
		t.client.Send(&pgproto3.RowDescription{Fields: fields})
	}
}

func (t *talk) rows(result *pgconn.ResultReader) (pgconn.CommandTag, error) {
	for result.NextRow() {
		t.client.Send(&pgproto3.DataRow{Values: result.Values()})
		if err := t.client.Flush(); err != nil {
			return pgconn.CommandTag{}, err
		}
	}
	return result.Close()
}
