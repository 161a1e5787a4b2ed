package main

import (
	"fmt"
	"io"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/page"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

// printServices writes a table for each group that has services, and the members' errors below it.
func printServices(w io.Writer, s api.Status) error {
	for _, t := range page.ServiceTables(s) {
		fmt.Fprintf(w, "\nservices of %s:\n", t.Group)
		rows := [][]string{append([]string{"SERVICE"}, t.Members...)}
		for _, r := range t.Rows {
			row := []string{r.Name}
			for _, cell := range r.Cells {
				row = append(row, cell.Text)
			}
			rows = append(rows, row)
		}
		if err := cli.Table(w, rows...); err != nil {
			return err
		}
		for _, note := range t.Notes {
			fmt.Fprintln(w, " ", note)
		}
	}
	return nil
}

// serviceChanges yields the same as lines for [changes]. It returns false as soon as yield does.
func serviceChanges(s api.Status, yield func(key, text string) bool) bool {
	for _, t := range page.ServiceTables(s) {
		for _, r := range t.Rows {
			for i, cell := range r.Cells {
				subject := fmt.Sprintf("%s: %s on %s: ", t.Group, r.Name, t.Members[i])
				if !yield("service "+subject, subject+cell.Text) {
					return false
				}
			}
		}
		for _, note := range t.Notes {
			if text := t.Group + ": " + note; !yield("note "+text, text) {
				return false
			}
		}
	}
	return true
}
