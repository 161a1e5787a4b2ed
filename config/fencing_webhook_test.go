package config

import (
	"regexp/syntax"
	"testing"
)

func TestWholeTextOrAnyPlace(t *testing.T) {
	for text, want := range map[string]bool{
		`^off$`: true, `^(off|0)\s*$`: true, `\Aoff\z`: true,
		`off`: false, `^off`: false, `off$`: false, `^off|0$`: false, `(?m)^off$`: false, `^`: false,
	} {
		re, err := syntax.Parse(text, syntax.Perl)
		if err != nil || isAnchored(re) != want {
			t.Errorf("%s: %v, want %v (%v)", text, !want, want, err)
		}
	}
}
