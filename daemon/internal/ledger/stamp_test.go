package ledger

import (
	"reflect"
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// TestStampKnowsEveryCommand notices a new command that has a time or a detail, but no case in Stamp.
func TestStampKnowsEveryCommand(t *testing.T) {
	commands, record := arbitertest.NewCommands(1), arbiter.Record{}
	for range 5000 {
		c := commands.Next(record)
		record, _ = arbiter.Apply(record, c)
		blank := reflect.New(reflect.TypeOf(c)).Elem()
		for field, value := range blank.Fields() {
			if field.Tag.Get("json") == "detail,omitempty" {
				value.SetString(strings.Repeat("x", maxDetail+100))
			}
		}
		for field, value := range reflect.ValueOf(Stamp(blank.Interface().(arbiter.Command))).Fields() {
			switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
			case name == "at" && value.IsZero():
				t.Fatalf("%T gets no time", c)
			case name == "detail" && value.Len() > maxDetail:
				t.Fatalf("%T keeps a detail of %d bytes", c, value.Len())
			}
		}
	}
}
