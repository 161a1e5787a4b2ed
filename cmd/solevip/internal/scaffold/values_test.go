package scaffold

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

var pair = []host{{Name: "db1"}, {Name: "db2"}}

func TestValuesByMember(t *testing.T) {
	for _, row := range []struct {
		name, answer string
		form         form
		want         string
	}{
		{"one for all", "vm-{node}", formWord, `map["db1":["vm-db1"] "db2":["vm-db2"]]`},
		{"as people type", " DB1 = 3,\tdb2=4, ", formWord, `map["db1":["3"] "db2":["4"]]`},
		{"two outlets keep their order", "db1=3,db2=4,db1=7", formWord, `map["db1":["3" "7"] "db2":["4"]]`},
		{"a condition is no member", "state = off", formText, `map["db1":["state = off"] "db2":["state = off"]]`},
		{"options of each member", "db1=a=1,b=2,db2=a=3", formOptions, `map["db1":["a=1,b=2"] "db2":["a=3"]]`},
		{"quotes and a semicolon", `db1="3"; db2='4'`, formWord, `map["db1":["3"] "db2":["4"]]`},
		{"quoted as for a shell", `'db1=a b,db2=c'`, formArguments, `map["db1":["a b"] "db2":["c"]]`},
		{"a JSON string keeps its quotes", `db1="off",db2='{"a": 1}'`, formBody, `map["db1":["\"off\""] "db2":["{\"a\": 1}"]]`},
		{"a BMC as a URL", "db1=HTTPS://[fd00::5]/redfish/v1/,db2=https://[fd00::6]:8443", formBMC, `map["db1":["fd00::5"] "db2":["[fd00::6]:8443"]]`},
		{"a URL's system is not dropped", "db1=https://10.1.0.5/redfish/v1/Systems/2", formBMC, "Systems/2"},
		{"arguments with an equals sign", `db1=a b=1,db2='c,d=2'`, formArguments, `map["db1":["a b=1"] "db2":["'c,d=2'"]]`},
		{"a misspelt outlet of a script", "db1=1,db2=2,bd2=6", formArguments, "bd2 is not a member"},
		{"a misspelt outlet in a body", `db1={"n": 1},db2={"n": 2},bd2={"n": 6}`, formBody, "bd2 is not a member"},
		{"a misspelt outlet", "db1=3,bd1=7,db2=4", formWord, "bd1 is not a member"},
		{"a misspelt URL", "db1=https://p/1,bd1=https://p/2", formText, "bd1 is not a member"},
		{"a misspelt first member", "bd1=a b,db2=c", formArguments, "the first value is not for a member"},
	} {
		values, err := valuesByMember(row.answer, row.form, pair)
		if got := fmt.Sprintf("%q %v", values, err); !strings.Contains(got, row.want) {
			t.Errorf("%s: got %s, want %s", row.name, got, row.want)
		}
	}
}

// FuzzAnswers requires that a quoted argument arrives unchanged, and that no answer causes a panic.
func FuzzAnswers(f *testing.F) {
	for _, seed := range []string{"", "a b", `it's "so"`, "db1=,db2= db1=x", "a=1,b=2"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = splitWords(text, true)
		_, _ = valuesByMember(text, formText, pair)
		quoted := "'" + strings.ReplaceAll(text, "'", `'"'"'`) + "'"
		if !utf8.ValidString(text) || namesMember(quoted, pair) || strings.Contains(text, "{node}") {
			return
		}
		values, err := valuesByMember("db1=x "+quoted+",db2=y", formArguments, pair)
		if err != nil {
			t.Fatal(err)
		}
		if words, err := splitWords(values["db1"][0], false); err != nil || !slices.Equal(words, []string{"x", text}) {
			t.Errorf("%q became %q, %v", text, words, err)
		}
	})
}
