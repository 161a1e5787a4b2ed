package cli

import (
	"io"
	"slices"
	"strings"
)

const columnSpace = "  "

// Table writes rows with aligned columns; the first row has their names. A pipe gets a line for each
// row. Where a terminal is too narrow for that, columns without values are left out. Then the last
// column is wrapped, or the cells that don't fit stand below their row, each with its name.
func Table(w io.Writer, rows ...[]string) error {
	_, err := io.WriteString(w, layout{width: TerminalWidth(w)}.formatTable(rows))
	return err
}

// List writes rows with aligned columns that need no names. A terminal wraps the last column.
func List(w io.Writer, rows ...[]string) error {
	_, err := io.WriteString(w, layout{}.formatTable(rows))
	return err
}

func (l layout) formatTable(rows [][]string) string {
	if len(rows) == 0 {
		return ""
	}
	widths := measureColumns(rows)
	if l.width > 0 && rowWidth(widths) > l.width {
		rows = dropEmptyColumns(rows)
		widths = measureColumns(rows)
	}
	inline := l.countInlineColumns(rows, widths)
	var out strings.Builder
	for i, row := range rows {
		for column, cell := range row[:inline-1] {
			out.WriteString(cell + strings.Repeat(" ", widths[column]-Columns(cell)) + columnSpace)
		}
		out.WriteString(row[inline-1] + "\n")
		if i > 0 {
			out.WriteString(l.formatNamedCells(indentationOf(row[0])+hangingIndent, rows[0][inline:], row[inline:]))
		}
	}
	return out.String()
}

func measureColumns(rows [][]string) []int {
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], Columns(cell))
		}
	}
	return widths
}

func rowWidth(widths []int) int {
	sum := len(columnSpace) * (len(widths) - 1)
	for _, width := range widths {
		sum += width
	}
	return sum
}

// countInlineColumns is how many columns stand side by side.
func (l layout) countInlineColumns(rows [][]string, widths []int) int {
	n := len(widths)
	if room := l.width - rowWidth(widths) + widths[n-1]; l.width == 0 || room >= measureWrappedLastColumn(rows) {
		return n
	}
	for n > 1 && rowWidth(widths[:n]) > l.width {
		n--
	}
	return n
}

// measureWrappedLastColumn is the least width to which the last column can be wrapped.
func measureWrappedLastColumn(rows [][]string) int {
	least := narrowestColumn
	for _, row := range rows {
		for word := range strings.FieldsSeq(row[len(row)-1]) {
			least = max(least, Columns(word))
		}
	}
	return least
}

func isEmpty(cell string) bool { return cell == "" || cell == "-" }

func dropEmptyColumns(rows [][]string) [][]string {
	kept := make([][]string, len(rows))
	for column := range rows[0] {
		hasValue := func(row []string) bool { return !isEmpty(row[column]) }
		if column > 0 && len(rows) > 1 && !slices.ContainsFunc(rows[1:], hasValue) {
			continue
		}
		for i, row := range rows {
			kept[i] = append(kept[i], row[column])
		}
	}
	return kept
}

// formatNamedCells puts as many cells on a line as fit. A cell that is too long has its own line.
func (l layout) formatNamedCells(indent string, names, cells []string) string {
	const between = "   "
	var out, line string
	for i, cell := range cells {
		switch named := strings.ToLower(names[i]) + ": " + cell; {
		case isEmpty(cell):
		case line == "":
			line = indent + named
		case l.fits(line + between + named):
			line += between + named
		default:
			out, line = out+line+"\n", indent+named
		}
	}
	if line != "" {
		out += line + "\n"
	}
	return out
}
