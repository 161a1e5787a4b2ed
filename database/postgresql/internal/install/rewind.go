package install

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/tool"
	"github.com/solevip/solevip/proc"
)

// copiedLine matches pg_rewind's progress report.
var copiedLine = regexp.MustCompile(`(\d+)/(\d+) kB \(\d+%\) copied`)

// rewindMessage matches pg_rewind's own messages. The server that it starts logs between them.
var rewindMessage = regexp.MustCompile(`^pg_rewind: `)

// RunRewind runs a pg_rewind command with one more option, and reports its progress. The password
// is masked in errors.
func RunRewind(ctx context.Context, command proc.Command, password, option string) error {
	gauge.Work(ctx, "pg_rewind compares the data with the primary's")
	copies := false
	command.Args = append([]string{option}, command.Args...)
	command.Tee = &tool.Lines{Each: func(line string) {
		if m := copiedLine.FindStringSubmatch(line); m != nil {
			done, _ := strconv.ParseUint(m[1], 10, 64)
			if total, _ := strconv.ParseUint(m[2], 10, 64); !copies {
				gauge.Count(ctx, "pg_rewind copies from the primary", total<<10)
			}
			copies = true
			gauge.Reach(ctx, done<<10)
		}
	}}
	if err := tool.Run(ctx, command, rewindMessage, password); err != nil {
		return fmt.Errorf("pg_rewind: %w", err)
	}
	return nil
}
