package problem

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestSentence(t *testing.T) {
	for want, p := range map[string]Problem{
		"a is silent":                        {What: "a is silent"},
		"a is silent; start it":              {What: "a is silent", Remedy: "start it"},
		"a is silent; solevip status":        {What: "a is silent", Command: "solevip status"},
		"a is silent; there: solevip status": {What: "a is silent", Remedy: "there", Command: "solevip status"},
	} {
		if got := p.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnErrorKeepsItsRemedyAndItsContext(t *testing.T) {
	p := Problem{Code: NodeSilent, What: "one; two", Remedy: "mend it"}
	want := Problem{Code: NodeSilent, What: "read a; b: one; two (twice)", Remedy: "mend it"}
	if got := Of(fmt.Errorf("read a; b: %w (twice)", p), Other); got != want {
		t.Errorf("got %#v", got)
	}
	if got := Of(errors.New("one; two"), Other); got != (Problem{Code: Other, What: "one; two"}) {
		t.Errorf("a plain error became %#v", got)
	}
}

func TestAShellGetsTheWordsBack(t *testing.T) {
	words := []string{"plain", "", "two words", "it's", `"$HOME"`, "`echo`", "a;b", "*", "~", "#", "a\nb", "é", `\`, "!"}
	out, err := exec.Command("sh", "-c", `printf '%s\0' `+Command(words...)).Output()
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); err != nil || !slices.Equal(got, words) {
		t.Errorf("got %q, %v", got, err)
	}
}
