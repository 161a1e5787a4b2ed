package demo

import (
	"fmt"

	"github.com/solevip/solevip/test/kit/lab"
)

// column has one program's results, by the key of the fault.
type column struct {
	title   string
	results map[string]lab.Result
}

func (d *comparison) printTable() {
	row := func(name string, cell func(column) string) {
		fmt.Fprintf(d.Out, "%-27s", name)
		for _, c := range d.columns {
			fmt.Fprintf(d.Out, "%31s", cell(c))
		}
		fmt.Fprintln(d.Out)
	}
	pair := func(left, right string) string { return fmt.Sprintf("%s %12s", left, right) }
	fmt.Fprintln(d.Out)
	row("Results", func(c column) string { return c.title })
	row("", func(column) string { return pair("client outage", "two holders") })
	for _, f := range d.faults {
		row("   "+f.Name, func(c column) string {
			r, played := c.results[f.key]
			if !played {
				return pair("-", "-")
			}
			return pair(lab.Milliseconds(r.Outage.Length()), lab.Milliseconds(r.TwoHolders))
		})
	}
	fmt.Fprintln(d.Out)
	for _, note := range d.notes {
		printer{d.Out}.detail("%s", note)
	}
}
