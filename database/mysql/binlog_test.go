package mysql

import (
	"bytes"
	"cmp"
	"strings"
	"testing"
	"unicode"
)

const testEvent = headerSize + gtidSize

// binlog makes an open log with an event for each letter. A digit is a GTID of server 1.
func binlog(events string) []byte {
	kinds := map[rune]byte{'F': formatEvent, 'b': queryEvent, 'q': queryEvent, 'r': 30, 'x': xidEvent, 'z': payloadEvent, 'p': prepareEvent, 't': taggedEvent,
		'h': tableEvent, 'u': updateEvent}
	log := []byte(logMagic)
	for _, letter := range "F" + events {
		e := make([]byte, testEvent)
		e[4], e[9], e[17] = cmp.Or(kinds[letter], gtidEvent), testEvent, inUse
		if e[headerSize+17] = byte(letter - '0'); unicode.IsDigit(letter) {
			e[headerSize+1] = 1
		}
		if letter == 'b' {
			copy(e[testEvent-9:], "BEGIN")
		}
		if letter == 'h' {
			e = append(e[:headerSize+8], heartbeatTable...)
			e[9] = byte(len(e))
		}
		log = append(log, e...)
	}
	return log
}

func TestFindTail(t *testing.T) {
	for _, row := range []struct{ name, stays, goes string }{
		{"nothing extra", "1brx2brx", ""},
		{"rows", "1q2brx", "3brx4brrx"},
		{"the whole log", "", "3brx"},
		{"compressed", "2z", "3z4z"},
		{"torn by the crash", "2brx", "3brx4br"},
		{"torn after BEGIN", "2brx", "3brx4b"},
		{"only heartbeats", "2brx3bhux4bhux", ""},
		{"a heartbeat before a client's rows", "2brx3bhux", "4brx5bhux"},
		{"the very first heartbeat", "2brx", "3bhrx"},
		{"DDL last", "2brx3brx4q", ""},
		{"MyISAM first", "2brx3brq4brx", ""},
		{"MyISAM last", "2brx3brq", ""},
		{"prepared", "2brx3brqp", ""},
		{"it has followed the other server since", "2brxobrx", ""},
		{"the other server's behind its own", "3brxobrx", ""},
		{"an acknowledged one behind an extra one", "3brx2brx", ""},
		{"a tagged one behind an extra one", "3brxtbrx", ""},
	} {
		want := 0
		if row.goes != "" {
			want = len(binlog(row.stays))
		}
		got, err := findTail(bytes.NewReader(binlog(row.stays+row.goes)), [16]byte{1}, 2)
		if err != nil || got.from != int64(want) {
			t.Errorf("%s: %+v, %v; want a cut at %d", row.name, got, err, want)
		}
	}
	for name, at := range map[string]int{"encrypted": 0, "closed in order": len(logMagic) + 17} {
		log := binlog("3brx")
		log[at]--
		if got, _ := findTail(bytes.NewReader(log), [16]byte{1}, 2); got != (tail{}) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// After a cut, nothing is left to cut.
func FuzzFindTail(f *testing.F) {
	f.Add(binlog("1q2brx3brx4z5br"), "u:1-2:tag:9,v:7")
	f.Fuzz(func(t *testing.T, log []byte, fork string) {
		last := lastOf(fork, "u")
		first, err1 := findTail(bytes.NewReader(log), [16]byte{1}, last)
		again, err2 := findTail(bytes.NewReader(log[:first.from]), [16]byte{1}, last)
		if err1 != nil || err2 != nil || first.head > first.from || again != (tail{}) {
			t.Fatal(first, again, err1, err2)
		}
	})
}

func TestLastOf(t *testing.T) {
	for set, want := range map[string]uint64{
		"": 0, "v:1-9": 0, "u:4": 4, "v:1-99,\nu:1-5:7-8": 8, "u:1-2:tag:1-50": 2, "u:tag:5": 0, "u:1-5:7-": 0,
		position(strings.Repeat("v:1-9,\n", 1000)+"u:1-3", "u"): 3,
	} {
		if got := lastOf(set, "u"); got != want || len(set) > longestPosition {
			t.Errorf("%q: %d, want %d", set, got, want)
		}
	}
}

// Whatever is read as a set has its own first GTID.
func FuzzParseSet(f *testing.F) {
	f.Add("38453231-0103-11f2-957c-02fc00000001:1-4:99,\n3928515c-0103-11f2-8cee-02fc00000001:7")
	f.Fuzz(func(t *testing.T, text string) {
		set, _ := parseSet(text)
		for gtid := range set.all() {
			if one, ok := parseSet(gtid); !ok || one.size() != 1 || !set.has(one[0].uuid, one[0].first) {
				t.Fatal(gtid, one)
			}
			break
		}
	})
}

const gtidSize = 25 // flags 1, UUID 16, number 8
