// Goapp is an application on the pool of pgx, or on database/sql with go-sql-driver. Package apps
// describes its interface.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgxpool"
)

const pause = 50 * time.Millisecond

// client is a pool in one role.
type client struct {
	role string
	exec func(ctx context.Context, statement string) error
	pgx  *pgxpool.Pool // nil with go-sql-driver
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: goapp DRIVER LINE TABLE FIRST-ID LONG-QUERY")
	}
	driver, line, table, longQuery := os.Args[1], os.Args[2], os.Args[3], os.Args[5]
	first, err := strconv.ParseInt(os.Args[4], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	var ids atomic.Int64
	ids.Store(first)

	ctx, woken := context.Background(), make(chan struct{}, 100)
	roles := map[string]func(client){
		"busy":    func(client) { time.Sleep(pause) },
		"idle":    func(client) { <-woken },
		"waiting": func(c client) { c.report("error", c.query(ctx, longQuery)) },
	}
	if driver == "pgx" {
		roles["listening"] = func(c client) { c.report("error", c.listen(ctx)) }
	}
	for role, between := range roles {
		c, err := newClient(ctx, role, driver, line)
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for {
				c.write(ctx, table, &ids)
				between(c)
			}
		}()
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		woken <- struct{}{}
	}
}

func newClient(ctx context.Context, role, driver, line string) (client, error) {
	if driver == "pgx" {
		pool, err := pgxpool.New(ctx, line)
		return client{role: role, pgx: pool, exec: func(ctx context.Context, statement string) error {
			_, err := pool.Exec(ctx, statement)
			return err
		}}, err
	}
	db, err := sql.Open(driver, line)
	return client{role: role, exec: func(ctx context.Context, statement string) error {
		_, err := db.ExecContext(ctx, statement)
		return err
	}}, err
}

func (c client) report(outcome string, detail any) {
	fmt.Println(time.Now().UnixMilli(), c.role, outcome, strings.Join(strings.Fields(fmt.Sprint(detail)), " "))
}

// write returns when a row is acknowledged.
func (c client) write(ctx context.Context, table string, ids *atomic.Int64) {
	for ; ; time.Sleep(pause) {
		id := ids.Add(1)
		err := c.exec(ctx, fmt.Sprintf("INSERT INTO %s (id) VALUES (%d)", table, id))
		if err == nil {
			c.report("ack", id)
			return
		}
		c.report("error", err)
	}
}

func (c client) query(ctx context.Context, longQuery string) error {
	c.report("wait", "")
	if err := c.exec(ctx, longQuery); err != nil {
		return err
	}
	return errors.New("the query ended early")
}

func (c client) listen(ctx context.Context) error {
	return c.pgx.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		_, err := conn.Exec(ctx, "LISTEN jobs")
		if err == nil {
			c.report("wait", "")
		}
		for err == nil {
			_, err = conn.Conn().WaitForNotification(ctx)
		}
		return err
	})
}
