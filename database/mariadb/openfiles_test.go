package mariadb

import (
	"io"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/mariadb/internal/tablefiles"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// interrupting calls a function in the middle of a stream. The sender waits meanwhile.
type interrupting struct {
	io.Writer
	left int
	call func()
}

func (w *interrupting) Write(b []byte) (int, error) {
	if w.left -= len(b); w.left < 0 && w.call != nil {
		w.call()
		w.call = nil
	}
	return w.Writer.Write(b)
}

func TestTablesAreSwappedDuringACopy(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadb-backup")
	t.Parallel()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do("CREATE TABLE shop.one (id INT PRIMARY KEY) SELECT 1 AS id",
		"CREATE TABLE shop.two (id INT PRIMARY KEY) SELECT 2 AS id",
		"FLUSH TABLES shop.one, shop.two FOR EXPORT", "UNLOCK TABLES")
	copyWithSwap := func() (sent, received error) {
		r, w := io.Pipe()
		ended := make(chan error, 1)
		go func() { ended <- b.Replace(b.ctx(), r); r.Close() }()
		sent = a.Send(a.ctx(), &interrupting{w, 1 << 20, func() {
			a.do("RENAME TABLE shop.one TO shop.other, shop.two TO shop.one, shop.other TO shop.two")
		}})
		w.Close()
		return sent, <-ended
	}
	isCopied := func() {
		t.Helper()
		if has, want := b.get("SELECT id FROM shop.one"), a.get("SELECT id FROM shop.one"); has != want {
			t.Errorf("the copy has row %s, want %s", has, want)
		}
	}

	sent, received := copyWithSwap()
	must(t, sent)
	must(t, received)
	isCopied()

	a.seeder.fileLimit = func() uint64 { return tablefiles.Spare }
	sent, received = copyWithSwap()
	if sent == nil || !strings.Contains(sent.Error(), "LimitNOFILE") || received == nil {
		t.Errorf("with closed files, the sender returned %v, and the receiver %v", sent, received)
	}
	must(t, a.copyTo(b, 0))
	isCopied()
}
