package systemd

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/nspawn"
)

func (w *week) loadDump() {
	for _, tool := range map[nspawn.Database][]string{
		nspawn.MariaDB: {"mariadb-dump", "mydumper"}, nspawn.MySQL: {"mysqldump", "mydumper"}, nspawn.PostgreSQL: {"pg_dump"},
	}[w.engine.kind] {
		w.dumpAndLoad(tool)
	}
}

// dumpAndLoad dumps a database, drops it, and loads it again, as docs/backups.md says for a tool.
func (w *week) dumpAndLoad(tool string) {
	commands := manual.DumpCommands(w.t, tool)
	crm := w.engine
	crm.shell = strings.Replace(crm.shell, " shop ", " crm ", 1)
	pair := w.settled()
	w.nothingMoves(func() {
		w.run(pair.holder, w.engine.sql("create database crm"))
		w.run(pair.holder, crm.sql("create table c (id int primary key); insert into c values (1), (2), (3)"))
		w.run(pair.holder, "cd /tmp\n"+commands[0])
		w.run(pair.holder, w.engine.sql("drop database crm"))
		w.run(pair.holder, "cd /tmp\n"+commands[1])
		w.run(pair.holder, crm.sql("insert into c values (4)"))
		for _, node := range w.replicas(pair.holder) {
			w.await(node+" has the loaded rows", func() error {
				if rows, err := w.try(node, crm.sql("select count(*) from c")); strings.TrimSpace(rows) != "4" {
					return fmt.Errorf("%q rows: %v", rows, err)
				}
				return nil
			})
		}
		time.Sleep(6 * time.Second) // in which a false alarm would end the standby's trust
		w.run(pair.holder, w.engine.sql("drop database crm"))
	})
}
