package mysqlverify

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/verify"
)

// quoted matches a name or a literal as the server's lexer reads it.
var quoted = regexp.MustCompile("`(?:[^`]|``)+`" +
	`|(?:_[a-z0-9]+ )?X'(?:[0-9a-f]{2})*'|'(?:[^'\\]|''|\\(?s:.))*'|-?\b[0-9]+(?:\.[0-9]+)?\b`)

// skeleton is a statement without its names and literals.
func skeleton(statement string) string { return quoted.ReplaceAllString(statement, "?") }

// No name or bound changes what a statement does.
func FuzzSumStatement(f *testing.F) {
	types := slices.Sorted(maps.Keys(families))
	texts := []string{"1", "-1.5", "2020-01-01 00:00:00", "` OR 1 -- ", `\' OR '`, "1 OR 1", "1\n", "--1"}
	for i := range types {
		for _, text := range texts {
			f.Add(text, uint8(i), "utf8mb4_bin", []byte(text))
			f.Add("a", uint8(i), text+"_bin", []byte("1"))
		}
	}
	f.Fuzz(func(t *testing.T, name string, typ uint8, collation string, value []byte) {
		build := func(name, collation string, value []byte) (string, error) {
			column := verify.Column{Name: name, Type: types[int(typ)%len(types)], Collation: collation, Nullable: true}
			columns, bound := []verify.Column{column, column}, verify.Bound{value, value}
			table := verify.Name{Kind: verify.KindTable, Schema: name, Name: name}
			return sumStatement(verify.Piece{
				Span: verify.Span{Table: table, Key: columns, After: bound, Through: bound}, Columns: columns,
				Bits: 4, Only: []uint32{1}, OnlyBits: 2,
			})
		}
		got, err := build(name, collation, value)
		if err != nil {
			return
		}
		if want, _ := build("a", "latin1_bin", []byte("1")); skeleton(got) != skeleton(want) {
			t.Errorf("%s is not like %s", got, want)
		}
	})
}

func FuzzQuoteText(f *testing.F) {
	f.Add(`a'\' OR ''`)
	f.Fuzz(func(t *testing.T, text string) {
		literal := quoteText(text)
		back := strings.NewReplacer(`\\`, `\`, `''`, `'`).Replace(literal[1 : len(literal)-1])
		if isText(text) && (skeleton(literal) != "?" || back != text) {
			t.Errorf("%q is quoted as %s", text, literal)
		}
	})
}

func TestInvalidRequestsMakeNoStatement(t *testing.T) {
	table := verify.Name{Kind: verify.KindTable, Schema: "shop", Name: "orders"}
	system := verify.Name{Kind: verify.KindTable, Schema: "MySQL", Name: "user"}
	key, bound := []verify.Column{{Name: "id", Type: "int"}}, verify.Bound{[]byte("secret")}
	for name, p := range map[string]verify.Piece{
		"a system table":        {Span: verify.Span{Table: system}},
		"a bound without a key": {Span: verify.Span{Table: table, After: bound}},
		"a text for a number":   {Span: verify.Span{Table: table, Key: key, Through: bound}},
		"a bound that is short": {Span: verify.Span{Table: table, Key: append(key, key...), After: bound}},
		"a column with a NUL":   {Span: verify.Span{Table: table}, Columns: []verify.Column{{Name: "a\x00"}}},
		"more bits than a hash": {Span: verify.Span{Table: table}, Bits: 33},
		"a negative bit count":  {Span: verify.Span{Table: table}, OnlyBits: -1},
	} {
		if statement, err := sumStatement(p); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %q, %v", name, statement, err)
		}
	}
}
