package mariadb

import "testing"

func parse(t *testing.T, text string) position {
	t.Helper()
	p, err := parsePosition(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestBeyond(t *testing.T) {
	for _, row := range []struct{ name, own, primary, errant string }{
		{"the same", "0-1-9,0-2-4", "0-1-9,0-2-4", ""},
		{"behind", "0-1-8", "0-1-9", ""},
		{"one more", "0-1-10", "0-1-9", "0-1-10"},
		{"a fork: the same number from another server", "0-1-10", "0-1-9,0-2-10", "0-1-10"},
		{"a fork that the primary has left behind", "0-1-10", "0-1-9,0-2-500", "0-1-10"},
		{"a write on a replica, before more was received", "0-1-12,0-3-10", "0-1-12", "0-3-10"},
		{"another domain", "0-1-9,7-1-1", "0-1-9", "7-1-1"},
		{"nothing was ever written", "", "0-1-9", ""},
	} {
		if got := parse(t, row.own).beyond(parse(t, row.primary)).String(); got != row.errant {
			t.Errorf("%s: %q, want %q", row.name, got, row.errant)
		}
	}
}

func TestReaches(t *testing.T) {
	for _, row := range []struct {
		name, applied, received string
		is                      bool
	}{
		{"all", "0-1-9", "0-1-9", true},
		{"nothing was received", "0-1-9", "", true},
		{"one is missing", "0-1-8", "0-1-9", false},
		{"nothing is applied", "", "0-1-1", false},
		{"one domain of two", "0-1-9", "0-1-9,1-1-1", false},
		{"more than that", "0-2-10", "0-1-9", true},
		{"the same number from another server", "0-2-9", "0-1-9", false},
	} {
		if got := parse(t, row.applied).reaches(parse(t, row.received)); got != row.is {
			t.Errorf("%s: %v", row.name, got)
		}
	}
}

// FuzzPosition: what is read means the same when it is written and read again.
func FuzzPosition(f *testing.F) {
	f.Add("0-1-9, 1-4294967295-18446744073709551615")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parsePosition(text)
		if err != nil {
			return
		}
		again, err := parsePosition(p.String())
		if err != nil || again.String() != p.String() || len(p.beyond(p)) > 0 || !p.reaches(p.last()) {
			t.Errorf("%q: %v, %v", text, again, err)
		}
	})
}
