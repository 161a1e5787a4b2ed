package mysql

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestACopyOnANewDiskStartsReadOnlyAndReplicates(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	primary, standby := newServer(t, ""), newNode(t, "gtid_mode = OFF\nenforce_gtid_consistency = OFF")
	must(t, primary.Promote(primary.ctx, false))
	must(t, os.Mkdir(standby.o.Data, 0o700))
	var data bytes.Buffer
	must(t, primary.Send(primary.ctx, &data))
	must(t, standby.Replace(standby.ctx, &data))

	check := func(when string) {
		t.Helper()
		got := standby.get("SELECT CONCAT_WS(' ', @@read_only, @@super_read_only, @@skip_replica_start, @@gtid_mode)")
		if want := "1 1 1 ON"; got != want {
			t.Fatalf("%s the settings are %q, want %q", when, got, want)
		}
	}
	check("at the first start")
	standby.do("SET PERSIST wait_timeout = 600") // the server rewrites the file in its own format
	must(t, standby.Kill(standby.ctx))
	standby.start()
	check("after a restart")
	primary.pairWith(standby)
}

func TestACopyThatDoesNotStartIsExplained(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	primary, standby := newServer(t, ""), newServer(t, "log_error = DIR/errors.log")
	must(t, primary.Promote(primary.ctx, false))
	var stream bytes.Buffer
	must(t, primary.Send(primary.ctx, &stream))
	var h header
	must(t, local.ReadHeader(&stream, &h))
	if h.Version != primary.get("SELECT @@version") {
		t.Errorf("the header is %+v", h)
	}
	replaceFrom := func(version string) error {
		var damaged bytes.Buffer
		must(t, pack(fstest.MapFS{"ibdata1": {Data: []byte("of another format")}}, header{Version: version}, &damaged))
		return standby.Replace(standby.ctx, &damaged)
	}
	if err := replaceFrom("99.1.0"); err == nil || !strings.Contains(err.Error(), "the primary, which is version 99.1") {
		t.Errorf("the error for a newer server's copy is %v", err)
	}
	err := replaceFrom("5.7.44")
	for _, want := range []string{"; see " + standby.dir + "/errors.log", "version 5.7 and this server " + h.Version[:len("8.4")]} {
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(private.Of(err).Reveal(), "[ERROR]") {
			t.Errorf("the error is %v (%s), want %q", err, private.Of(err).Reveal(), want)
		}
	}
}
