package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// Scheduled events run on the writer alone. A replica disables all of them (SLAVESIDE_DISABLED, or
// REPLICA_SIDE_DISABLED), also those that were off on the writer. So the writer notes in its schema
// which ones ran.

// event is one by its schema and name. The empty one stands for the scheduler itself.
type event struct{ place, name string }

func (e event) String() string { return name(e.place) + "." + name(e.name) }

// noted are the events that ran on the writer.
func (c *Session) noted(ctx context.Context) ([]event, error) {
	rows, err := c.Rows(ctx, "SELECT place, name FROM solevip.event ORDER BY place, name")
	if Missing(err) {
		return nil, nil
	}
	var out []event
	for _, r := range rows {
		out = append(out, event{r["place"], r["name"]})
	}
	return out, err
}

// EnableEvents enables those that ran on the former writer, and reports whether its scheduler was
// on.
func (c *Session) EnableEvents(ctx context.Context) (scheduler bool, err error) {
	noted, err := c.noted(ctx)
	if err != nil || !slices.Contains(noted, event{}) {
		return false, err
	}
	asleep, err := c.Rows(ctx, `SELECT event_schema AS place, event_name AS name, definer, character_set_client AS charset, collation_connection AS sorting
		FROM information_schema.events WHERE status LIKE '%SIDE_DISABLED'`)
	if err != nil {
		return true, err
	}
	for _, row := range asleep {
		e := event{row["place"], row["name"]}
		if !slices.Contains(noted, e) {
			continue
		}
		if one := c.execIn(ctx, row["charset"], row["sorting"], e.enable(row["definer"])); one != nil {
			err = errors.Join(err, fmt.Errorf("event %s: %w", e, one))
		}
	}
	return true, err
}

// enable is the statement that enables an event. Without its definer, it would run as the session's user.
func (e event) enable(definer string) string {
	user, host, _ := strings.CutLast(definer, "@")
	return fmt.Sprintf("ALTER DEFINER = %s@%s EVENT %s ENABLE", name(user), name(host), e)
}

// execIn runs a statement in another character set, because ALTER EVENT makes the session's that of
// the event's body. The server converts the whole statement, so its quoting stays intact.
func (c *Session) execIn(ctx context.Context, set, sorting, statement string) error {
	row, err := c.Row(ctx, "SELECT CAST(t AS BINARY) AS there, CONVERT(t USING "+charset+") AS back "+
		"FROM (SELECT CONVERT(? USING "+name(set)+") AS t) AS converted", statement)
	if err != nil {
		return err
	}
	// In a name with a backtick, the server takes a character's second byte for one, too.
	ambiguous := strings.Contains(statement, "``") && strings.Count(row["there"], "`") != strings.Count(statement, "`")
	if row["back"] != statement || ambiguous {
		return fmt.Errorf("the names can't be written in the event's character set, %s", set)
	}
	const use = "SET character_set_client = ?, collation_connection = ?"
	was := c.spent
	c.spent = true // until its character set is back
	if err := c.Exec(ctx, use, set, sorting); err != nil {
		return err
	}
	err = c.Exec(ctx, row["there"])
	if stays := c.Exec(ctx, use, charset, collation); stays != nil {
		c.link.socket.Close() // the caller's next statement would be misread
		return errors.Join(err, stays)
	}
	c.spent = was
	return err
}

// ErrWouldWait postpones [Session.NoteEvents]. A commit that nobody acknowledges would block the base
// backup that brings the standby.
var ErrWouldWait = errors.New("no replica would acknowledge the commit")

// NoteEvents writes down which events run here, if that has changed. One that should run and
// doesn't yet stays noted.
func (c *Session) NoteEvents(ctx context.Context) error {
	noted, err := c.noted(ctx)
	if err != nil {
		return err
	}
	rows, err := c.Rows(ctx, `SELECT event_schema AS place, event_name AS name, status FROM information_schema.events
		WHERE @@event_scheduler = 'ON' AND status <> 'DISABLED' ORDER BY 1, 2`)
	if err != nil {
		return err
	}
	scheduler, err := c.Row(ctx, "SELECT @@event_scheduler AS state")
	if err != nil {
		return err
	}
	var run []event
	if scheduler["state"] == "ON" {
		run = append(run, event{})
	}
	for _, r := range rows {
		if e := (event{r["place"], r["name"]}); r["status"] == "ENABLED" || slices.Contains(noted, e) {
			run = append(run, e)
		}
	}
	isNew := func(e event) bool { return !slices.Contains(noted, e) }
	if len(run) == len(noted) && !slices.ContainsFunc(run, isNew) { // the two queries sort differently
		return nil
	}
	if err := c.begin(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, "DELETE FROM solevip.event"); err != nil {
		return err
	}
	for _, e := range run {
		if err := c.Exec(ctx, "INSERT INTO solevip.event (place, name) VALUES (?, ?)", e.place, e.name); err != nil {
			return err
		}
	}
	return c.Exec(ctx, "COMMIT")
}

func name(text string) string { return "`" + strings.ReplaceAll(text, "`", "``") + "`" }

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// tableName quotes a table's schema and name if they need it. Operators paste remedies as root.
func tableName(row map[string]string) string {
	if plainName.MatchString(row["place"]) && plainName.MatchString(row["name"]) {
		return row["place"] + "." + row["name"]
	}
	return name(row["place"]) + "." + name(row["name"])
}

// Asleep finds scheduled events that ran on the former writer and don't run on this one.
func (c *Session) Asleep(ctx context.Context) ([]dbstate.Problem, error) {
	noted, err := c.noted(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := c.Rows(ctx, `SELECT event_schema AS place, event_name AS name, definer
		FROM information_schema.events WHERE status LIKE '%SIDE_DISABLED' AND `+Writable)
	var names []string
	var remedy string
	for _, r := range rows {
		if e := (event{r["place"], r["name"]}); slices.Contains(noted, e) {
			names, remedy = append(names, e.String()), cmp.Or(remedy, e.enable(r["definer"]))
		}
	}
	if len(names) == 0 {
		return nil, err
	}
	return []dbstate.Problem{{Code: problem.EventsOff, Remedy: remedy,
		Text: "scheduled events are disabled on the primary: " + Few(names)}}, err
}
