package systemd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// bulkLoad commits 30 MB over a link that needs three times alone_after for that.
func (w *week) bulkLoad() {
	load := "set binlog_format = row; create table bulk (n int primary key, filler longtext); " +
		"insert into bulk values (1, space(15000000)), (2, space(15000000)); drop table bulk"
	port := 3306
	if w.engine.kind == nspawn.PostgreSQL {
		load, port = "create table bulk as select repeat($$x$$, 1000) from generate_series(1, 29000); drop table bulk", 5432
	}
	w.nothingMoves(func() {
		p, began := w.awaitPair(), time.Now()
		standby := w.lab.Machine(p.standby)
		w.run(p.primary, fmt.Sprintf(`tc qdisc add dev eth0 root handle 1: htb
			tc class add dev eth0 parent 1: classid 1:1 htb rate 16mbit quantum 60000
			tc filter add dev eth0 parent 1: protocol ip u32 match ip dst %s match ip sport %d 0xffff flowid 1:1`, standby.Address(), port))
		defer w.run(p.primary, "tc qdisc del dev eth0 root")
		done := make(chan error, 1)
		go func() { done <- w.onAll([]string{p.primary}, w.engine.sql(load)) }()
		for ; len(done) == 0; time.Sleep(time.Second) {
			w.must(w.logInAndRead())
			if out := w.run(w.third(p.primary, p.standby), "solevip db status || true"); strings.Contains(out, "is down") || !strings.Contains(out, "sync standby") {
				w.t.Errorf("during the load:\n%s", out)
			}
		}
		w.must(<-done)
		log := w.journal(p.primary, fmt.Sprintf("--since=@%d", began.Unix()), "--unit=solevip")
		if _, during, narrowed := strings.Cut(log, "reads go on"); !narrowed || strings.Contains(during, "blocking replies") {
			w.t.Errorf("the log of %s:\n%s", p.primary, log)
		}
	})
}

func (w *week) logInAndRead() error {
	ctx, cancel := context.WithTimeout(w.ctx, writeTimeout)
	defer cancel()
	s, err := w.engine.connect(ctx, dialerIn(w.lab.Namespace(nspawn.Client)))
	if err != nil {
		return err
	}
	defer s.close()
	return s.execute(ctx, "select 1")
}
