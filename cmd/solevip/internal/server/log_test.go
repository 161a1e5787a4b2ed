package server

import (
	"bytes"
	"errors"
	"regexp"
	"testing"

	"github.com/solevip/solevip/config"
)

func TestLinesOfTheLog(t *testing.T) {
	for _, row := range []struct {
		name, format string
		toJournal    bool
		want         string
	}{
		{"text in the journal has priorities and no time", "text", true, `<7>level=DEBUG msg=a node=db1
<6>level=INFO msg=b node=db1
<4>level=WARN msg=c node=db1 error="two\\nlines"
<3>level=ERROR msg=d node=db1
`},
		{"JSON in the journal keeps its time", "json", true, `<7>\{"time":.*"msg":"a","node":"db1"\}
<6>\{"time":.*"msg":"b","node":"db1"\}
<4>\{"time":.*"error":"two\\nlines"\}
<3>\{"time":.*"msg":"d","node":"db1"\}
`},
		{"elsewhere there is a time and no priority", "text", false, `(time=\S+ level=[^<\n]*\n){4}`},
	} {
		var out bytes.Buffer
		log := newLog(&out, config.Log{Level: "debug", Format: row.format}, row.toJournal).With("node", "db1")
		log.Debug("a")
		log.Info("b", "err", error(nil))
		log.Warn("c", "error", errors.New("two\nlines"))
		log.Error("d")
		if !regexp.MustCompile("^" + row.want + "$").Match(out.Bytes()) {
			t.Errorf("%s:\n%s", row.name, &out)
		}
	}
}
