package access

import (
	"context"
	"fmt"
	"strconv"

	"github.com/solevip/solevip/database/postgresql/internal/hba"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// PlanForTLS plans the operator's lines for a server that is about to offer TLS. Most clients use TLS
// wherever it is offered, and must be neither locked out nor let in by that.
func (a Rules) PlanForTLS(ctx context.Context, c pgsql.Querier) (Plan, error) {
	all, err := c.All(ctx, rulesQuery)
	if err != nil {
		return Plan{}, err
	}
	path := all[1][0]["path"]
	text, err := a.Data.Owner().ReadFile(path)
	if err != nil {
		return Plan{}, err
	}
	var numbers []int
	for _, r := range all[0] {
		line, _ := strconv.Atoi(r["line"])
		switch {
		case r["type"] == "":
			return Plan{}, fmt.Errorf("the server refuses line %d of %s; see pg_hba_file_rules", line, HBAName)
		case !(hba.Rule{Type: r["type"]}).DependsOnTLS():
		case r["main"] != "t":
			return Plan{}, fmt.Errorf("a file that %s includes has a %s rule, so TLS would change who can log in",
				HBAName, r["type"])
		case !hba.IsOwn(string(text), line):
			numbers = append(numbers, line)
		}
	}
	return Plan{File: File{path, hba.IgnoreTLS(string(text), numbers)}, Changed: len(numbers) > 0}, nil
}
