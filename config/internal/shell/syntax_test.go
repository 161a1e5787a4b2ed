package shell

import (
	"strings"
	"testing"
)

func TestBashSyntax(t *testing.T) {
	for script, want := range map[string]string{
		`killall -0 nginx &>/dev/null`:                "&>",
		`a &>> log`:                                   "&>",
		`a >& /dev/null`:                              ">& /",
		`if ! [[ -e f ]]; then a; fi`:                 "[[",
		`grep a <<< "$b"`:                             "<<<",
		`diff <(a) f`:                                 "<(",
		`a |& b`:                                      "|&",
		`a; source /etc/profile`:                      "source",
		`[ "$a" == "b c" ]`:                           "==",
		`x="$(a &>/dev/null)"`:                        "&>",
		`echo "${a//b/c}"`:                            "${a/",
		`echo "$HOSTNAME is up"`:                      "$HOSTNAME",
		`</dev/tcp/localhost/80`:                      "/dev/tcp/",
		"cat <<E\nit's\nE\nfunction f {\n}":           "function",
		`set -o pipefail 2>/dev/null || true`:         "pipefail",
		`[[ a ]]; exec bash "$0"`:                     "[[",
		`(set -o pipefail) && set -o pipefail; a &>f`: "&>",
		"# exec bash $0\n[[ a ]]":                     "[[",

		`(set -o pipefail) 2>/dev/null && set -o pipefail`:           "",
		`if (set -o pipefail 2>/dev/null); then set -o pipefail; fi`: "",
		`set -o | grep -q pipefail && set -o pipefail`:               "",
		`command set -o pipefail 2>/dev/null`:                        "",
		`[ "$X" ] || X=1 exec /bin/bash "$0" "$@"; [[ a ]]`:          "",
		`if [ -n "${BASH_VERSION:-}" ]; then shopt -s nullglob; fi`:  "",
		`a >/dev/null 2>&1 && b >&2 &`:                               "",
		`echo '&>' "[[ a ]]" \&\> # source f`:                        "",
		`grep [[:space:]] f; echo source of it`:                      "",
		`awk '$1 == 2'; [ a = b ] && echo a == b`:                    "",
		`echo $((a == 1)) $(( 1<<2 )) ${a:-b}`:                       "",
		`HOSTNAME=$(hostname); echo $HOSTNAME`:                       "",
		`grep -q "a$" f; grep 'b$' f`:                                "",
		`timeout 1 bash -c '</dev/tcp/localhost/1'`:                  "",
		"a=`grep 'b$' f`; grep 'c$' f":                               "",
		"cat <<E\n[[ a ]] &> b\nE\n":                                 "",
	} {
		if got, line := BashSyntax(script); got != want || want != "" && line != 1+strings.Count(script[:strings.Index(script, want)], "\n") {
			t.Errorf("%s: got %q in line %d, want %q", script, got, line, want)
		}
	}
}

func FuzzMaskQuoted(f *testing.F) {
	f.Add("a \"$(b 'c')\" <<E # d\ne\nE\n\\")
	f.Fuzz(func(t *testing.T, script string) {
		if got := MaskQuoted(script); len(got) != len(script) {
			t.Errorf("%q becomes %q", script, got)
		}
		BashSyntax(script)
		CanFail(script)
	})
}
