// Package figures collects what benchmarks measure, and prints it as Markdown tables. It measures
// nothing itself.
package figures

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// None stands for a figure that was not measured.
const None = "–"

// Table has its rows in the order in which they were first named.
type Table struct {
	Head []string // the first column has the names of the rows
	rows [][]string
}

// Set fills a cell. The column must be one of Head.
func (t *Table) Set(row, column, text string) {
	i := slices.IndexFunc(t.rows, func(cells []string) bool { return cells[0] == row })
	if i < 0 {
		i = len(t.rows)
		t.rows = append(t.rows, append([]string{row}, slices.Repeat([]string{None}, len(t.Head)-1)...))
	}
	t.rows[i][slices.Index(t.Head, column)] = text
}

// String ends with an empty line. It is "" for a table without rows.
func (t *Table) String() string {
	if len(t.rows) == 0 {
		return ""
	}
	line := func(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }
	text := line(t.Head) + strings.Repeat("|---", len(t.Head)) + "|\n"
	for _, cells := range t.rows {
		text += line(cells)
	}
	return text + "\n"
}

// Print writes a text to the standard output, and appends it to a file unless path is "".
func Print(text, path string) error {
	fmt.Print(text)
	if path == "" || text == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

// Number has two decimals below 10. A negative one was not measured.
func Number(v float64) string {
	switch {
	case v < 0:
		return None
	case v > 0 && v < 10:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

// Judged is a figure, and whether it meets its goal.
func Judged(figure string, met bool) string {
	if met {
		return figure + ", met"
	}
	return figure + ", **missed**"
}

// Percentile is by nearest rank, of at least one value.
func Percentile[T cmp.Ordered](all []T, percent int) T {
	return slices.Sorted(slices.Values(all))[(len(all)*percent+99)/100-1]
}
