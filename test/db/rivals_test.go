package db_test

import (
	"errors"
	"fmt"
	"os"

	"github.com/solevip/solevip/test/kit/lab"
)

// script writes a program into each member's own directory.
func (b *bed) script(name, text string) error {
	var errs []error
	for _, node := range members {
		errs = append(errs, os.WriteFile(b.file(node, name), []byte(text), 0o755))
	}
	return errors.Join(errs...)
}

// replicate makes each server a replica of the other, as the guides to keepalived want it.
func (b *bed) replicate() error {
	if err := b.up(members...); err != nil {
		return err
	}
	for _, node := range members {
		other, _ := lab.NodeNamed(lab.Other(node))
		said := append([]string{"SET sql_log_bin = 0"}, b.engine.say(accounts)...)
		said = append(said, "CREATE USER copy@'%' IDENTIFIED BY 'copy'", "GRANT REPLICATION SLAVE ON *.* TO copy@'%'", fmt.Sprintf(
			"CHANGE MASTER TO master_host = '%s', master_user = 'copy', master_password = 'copy', master_use_gtid = slave_pos, "+
				"master_connect_retry = 1, master_heartbeat_period = 1", other.Addr), "START SLAVE")
		if _, err := b.do(node, said...); err != nil {
			return err
		}
	}
	return nil
}

// keepalived moves the address, and calls a script that makes the database follow, as its guides
// say.
type keepalived struct{}

func (keepalived) String() string         { return "keepalived" }
func (keepalived) settings(engine) string { return "" }

func (keepalived) options(o *lab.Options, _ engine, _ options) {
	o.Program, o.Hook = lab.Keepalived, private+"/notify"
}

// The replica stops to be one, and is opened. Everybody else is closed.
const notifyScript = `#!/bin/sh
sql() { mariadb --no-defaults --user=root --socket=/srv/mysqld.sock -e "$1"; }
case $1 in
MASTER) sql "STOP SLAVE; SET GLOBAL read_only = OFF" ;;
*) sql "SET GLOBAL read_only = ON; START SLAVE" ;;
esac
`

func (keepalived) prepare(b *bed) error { return b.script("notify", notifyScript) }
func (keepalived) pair(b *bed) error    { return b.replicate() }
func (keepalived) paired(b *bed) error  { return nil }
