package contract

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
)

// SQLClient implements Connect, Rows, BlockReplay and BeginDump of a [Member] that speaks MySQL's dialect.
type SQLClient struct {
	Connector driver.Connector // logs in as an ordinary user
	Table     string           // has the primary key id
}

type sqlSession struct {
	db    *sql.DB
	conn  *sql.Conn // a pool would repeat a statement on another connection
	table string
}

// Connect implements [Member].
func (c SQLClient) Connect(ctx context.Context) (Session, error) {
	db := sql.OpenDB(c.Connector)
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return sqlSession{db, conn, c.Table}, nil
}

// Rows implements [Member].
func (c SQLClient) Rows(ctx context.Context) (all []int, err error) {
	db := sql.OpenDB(c.Connector)
	defer db.Close()
	rows, err := db.QueryContext(ctx, "SELECT id FROM "+c.Table)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var id int
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		all = append(all, id)
	}
	return all, rows.Err()
}

// BlockReplay implements [Member] with a table lock, such as a report takes.
func (c SQLClient) BlockReplay(ctx context.Context) error {
	s, err := c.Connect(ctx)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, s.Close)
	return s.Exec(ctx, "LOCK TABLES "+c.Table+" READ")
}

// BeginDump implements [Member].
func (c SQLClient) BeginDump(ctx context.Context) error {
	return Repeat(ctx, c.Connect, "SELECT /*!40001 SQL_NO_CACHE */ SLEEP(0.2)")
}

func (s sqlSession) Insert(ctx context.Context, row int) error {
	return s.Exec(ctx, fmt.Sprintf("INSERT INTO %s (id) VALUES (%d)", s.table, row))
}

func (s sqlSession) Exec(ctx context.Context, statement string) error {
	_, err := s.conn.ExecContext(ctx, statement)
	return err
}

func (s sqlSession) Close() {
	s.conn.Close()
	s.db.Close()
}
