package schema

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/config/internal/report"
)

type shop struct {
	Opens   time.Duration `mapstructure:"opens" default:"8h" range:"1s-24h"`
	Colour  string        `mapstructure:"colour" default:"red" oneof:"red green"`
	Till    netip.Addr    `mapstructure:"till"`
	Logo    string        `mapstructure:"logo" file:"true"`
	Shelves []shelf       `mapstructure:"shelves" entry:"SHELF"`
	Total   int           `mapstructure:"-"`
}

type shelf struct {
	Name  string `mapstructure:"name"`
	Items []item `mapstructure:"items" each:"title" required:"true" hint:"list them"`
}

type item struct {
	Title string `mapstructure:"title"`
	Count int    `mapstructure:"count" default:"1" range:"-5-99"`
}

func decodeShop(text string) (shop, string) {
	var rep report.Report
	s, _ := Decode[shop](&rep, []byte(text), Hints{
		Reference: "the manual", NotAMapping: "write keys", HasPort: "drop it",
		UnknownKey: func(_ string, known []string) (string, string) { return "unknown", strings.Join(known, " ") },
	})
	var lines []string
	for _, e := range rep.Entries(report.Error) {
		lines = append(lines, fmt.Sprintf("%d:%d %s: %v", e.Line, e.Column, e.Key, e.Err))
	}
	return s, strings.Join(lines, "\n")
}

func TestDefaultsShortFormsAndNames(t *testing.T) {
	got, errs := decodeShop("shelves: {Top.Left: {items: [tea, {title: jam, count: -5}]}}")
	want := shop{Opens: 8 * time.Hour, Colour: "red", Shelves: []shelf{{"Top.Left", []item{{"tea", 1}, {"jam", -5}}}}}
	if errs != "" || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v\n%s", got, want, errs)
	}
}

func TestEachMistakeIsOneErrorWithItsPosition(t *testing.T) {
	for _, row := range []struct{ text, want string }{
		{"", "1:1 : the file is empty; start from the example in the manual"},
		{"- a", "1:1 : is a list, but a mapping is wanted; write keys"},
		{"logo: a\ncolour: red\nshelves: ]\n", "2:0 : not YAML"},
		{"logo: a\n---\nlogo: b", "2:1 : a second document"},
		{"logo: a\nlogo: b", "2:1 logo: is here twice, first on line 1"},
		{"logo:", "1:1 logo: has no value"},
		{"total:", "1:1 total: unknown; opens colour till logo shelves"},
		{"opens: 25h", "1:8 opens: 25h0m0s is not between 1s and 24h"},
		{"colour: gren", `1:9 colour: "gren" is not known here; did you mean green?`},
		{"till: 192.0.2.1:80", `1:7 till: "192.0.2.1:80" has a port; drop it`},
		{"shelves: {a: {}}", "1:11 shelves.a.items: is missing; list them"},
		{"shelves: {a: {items: [b, {count: 051}]}}", "1:34 shelves.a.items[1].count: 051 is not plain decimal"},
	} {
		if _, got := decodeShop(row.text); !strings.HasPrefix(got, row.want) || strings.Contains(got, "\n") {
			t.Errorf("%q:\ngot  %s\nwant %s", row.text, got, row.want)
		}
	}
}

func TestAWrongValueBecomesItsMeaningOrTheDefault(t *testing.T) {
	if s, _ := decodeShop("{opens: 20, colour: GREEN}"); s.Opens != 20*time.Second || s.Colour != "green" {
		t.Errorf("clear meanings: %+v", s)
	}
	if s, _ := decodeShop("{opens: soon, colour: purple}"); s.Opens != 8*time.Hour || s.Colour != "red" {
		t.Errorf("unclear meanings: %+v", s)
	}
}

func TestKeys(t *testing.T) {
	want := []Key{
		{"opens", "duration 1s to 24h", "8h"},
		{"colour", "red, green", "red"},
		{"till", "IP address", ""},
		{"logo", "absolute path", ""},
		{"shelves", "mapping by SHELF", ""},
		{"shelves.SHELF.items", "list of text, or mapping", "required"},
		{"shelves.SHELF.items[].title", "text", ""},
		{"shelves.SHELF.items[].count", "number -5 to 99", "1"},
	}
	if got := Keys[shop](); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestNamesIgnoreMistakes(t *testing.T) {
	for text, want := range map[string]string{"a: {b: {Z: 1, y: , Z: 2}}": "Z y", "a: {b: [x, y]}": "", "a: 1": "", "a: [": ""} {
		if got := strings.Join(Names([]byte(text), "a", "b"), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestTheKeyDecidesWhetherAWordIsABoolean(t *testing.T) {
	type lamp struct {
		Lit bool `mapstructure:"lit"`
	}
	type room struct {
		Open    bool              `mapstructure:"open"`
		Heated  *bool             `mapstructure:"heated"`
		Lamp    lamp              `mapstructure:"lamp" short:"lit"`
		Fan     string            `mapstructure:"fan" oneof:"auto on off"`
		Name    string            `mapstructure:"name"`
		Guests  []string          `mapstructure:"guests"`
		Options map[string]string `mapstructure:"options" entry:"OPTION" plain:"true"`
	}
	decode := func(text string) (room, []report.Entry) {
		var rep report.Report
		r, _ := Decode[room](&rep, []byte(text), Hints{})
		return r, rep.Entries(report.Error)
	}
	for fan, words := range map[string]string{"on": "true True TRUE yes Yes YES yEs on On ON", "off": "false False FALSE no No NO off Off OFF"} {
		for word := range strings.FieldsSeq(words) {
			got, errs := decode(strings.ReplaceAll("{open: X, heated: X, lamp: X, fan: X, name: X, guests: [X], options: {X: X}}", "X", word))
			on := fan == "on"
			if want := (room{on, &on, lamp{on}, fan, word, []string{word}, map[string]string{word: word}}); len(errs) > 0 || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got %+v, want %+v; %v", word, got, want, errs)
			}
		}
	}
	for _, word := range []string{"y", "N", "1", "0", "maybe", `"True"`, "'no'", "!!str yes"} {
		if _, errs := decode("open: " + word); len(errs) != 1 {
			t.Errorf("%s: got %v, want one error", word, errs)
		}
	}
}
