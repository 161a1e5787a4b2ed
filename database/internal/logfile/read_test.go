package logfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

func newEvent(kind byte, body string) []byte {
	e := append(make([]byte, headerSize), body+"csum"...)
	e[4] = kind
	binary.LittleEndian.PutUint32(e[9:], uint32(len(e)))
	return e
}

func statement(text string) []byte { return newEvent(queryEvent, strings.Repeat("\x00", 14)+text) }

func rowsOf(schema, table string) []byte {
	return newEvent(tableMapEvent, "12345678"+string(rune(len(schema)))+schema+"\x00"+string(rune(len(table)))+table+"\x00")
}

var begin = slices.Concat(newEvent(mysqlGTIDEvent, ""), statement("BEGIN"))

func newLog(events ...[]byte) []byte {
	return slices.Concat([]byte(magic), newEvent(formatEvent, ""), slices.Concat(events...))
}

func transactionsOf(t *testing.T, log []byte) (all []Transaction) {
	if _, err := read(bytes.NewReader(log), Log{}, func(_ Log, next Transaction) { all = append(all, next) }); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestWhoseTransaction(t *testing.T) {
	heartbeat := rowsOf("solevip", "heartbeat")
	for _, row := range []struct {
		name               string
		events             []byte
		ofUsers, heartbeat bool
	}{
		{"a heartbeat's row", heartbeat, false, true},
		{"a heartbeat's statement", statement("INSERT INTO solevip.heartbeat VALUES (1)"), false, true},
		{"a marker", rowsOf("solevip", "marker"), false, false},
		{"a user's table of the same name", rowsOf("shop", "heartbeat"), true, false},
		{"a user's table in our schema", rowsOf("solevip", "heartbeats"), true, false},
		{"a user's row before ours", slices.Concat(rowsOf("shop", "orders"), heartbeat), true, false},
		{"a user's statement that names our table", statement("INSERT INTO t SELECT * FROM solevip.heartbeat "), true, false},
		{"a compressed one", newEvent(payloadEvent, ""), true, false},
		{"a long one that a crash tore", statement(strings.Repeat("x", 5000))[:2000], true, false},
	} {
		if got := transactionsOf(t, newLog(begin, row.events)); len(got) != 1 || got[0].OfUsers != row.ofUsers || got[0].Heartbeat != row.heartbeat {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}

func TestAnEncryptedLogIsKeptAsAWhole(t *testing.T) {
	for _, text := range [][]byte{[]byte(encryptedMagic + "secret"), newLog(newEvent(encryptionEvent, ""), []byte("secret"))} {
		data := t.TempDir() + "/data"
		if err := errors.Join(os.Mkdir(data, 0o700), os.WriteFile(data+".000001", text, 0o600)); err != nil {
			t.Fatal(err)
		}
		log, err1 := Read(data, data+".000001", nil)
		path, err2 := Keep(data, log, Tail{})
		if kept, _ := os.ReadFile(path); !bytes.Equal(kept, text) {
			t.Errorf("kept %q of %q: %v, %v", kept, text, err1, err2)
		}
	}
}

// A log's head with its last transaction is a log with that transaction.
func FuzzRead(f *testing.F) {
	f.Add(newLog(begin, rowsOf("solevip", "marker"), begin, statement("DROP TABLE t")))
	f.Fuzz(func(t *testing.T, log []byte) {
		all := transactionsOf(t, log)
		if len(all) == 0 {
			return
		}
		last := all[len(all)-1]
		again := transactionsOf(t, slices.Concat(log[:all[0].Offset], log[last.Offset:]))
		if last.Offset = all[0].Offset; len(again) != 1 || again[0] != last {
			t.Fatalf("%+v, want %+v", again, last)
		}
	})
}
