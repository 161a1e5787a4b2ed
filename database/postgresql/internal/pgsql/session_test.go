package pgsql

import (
	"os"
	"testing"
)

func TestQuotesAreDoubled(t *testing.T) {
	if got := Quote(`a'b"`) + " " + Ident(`a'b"`); got != `'a''b"' "a'b"""` {
		t.Error(got)
	}
}

func TestAnErrorDoesNotQuoteAPassword(t *testing.T) {
	if got := verb("ALTER ROLE r\n\tPASSWORD 'secret'"); got != "ALTER ROLE r PASSWORD" {
		t.Error(got)
	}
}

func TestAPoolWithoutAServerIsNotLockedOut(t *testing.T) {
	p := NewPool(Endpoint{Dir: t.TempDir(), Port: 1, UID: os.Geteuid()}, "")
	defer p.Close()
	if c, err := p.Take(t.Context()); err == nil || p.Idle() != nil || p.LockedOut() {
		t.Errorf("Take = %v, %v; locked out: %v", c, err, p.LockedOut())
	}
}
