package mysqlverify

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// Mark implements [verify.Source].
func (s *Source) Mark(ctx context.Context) (verify.Mark, error) {
	return withSession(ctx, s, func(c *session) (m verify.Mark, err error) {
		// The heartbeat comes first, so that the position includes it.
		if m.Heartbeat, err = c.readHeartbeat(ctx); err == nil {
			m.Position, err = c.readPosition(ctx)
		}
		if err != nil {
			return verify.Mark{}, fmt.Errorf("position of the log: %w", err)
		}
		return m, nil
	})
}

func (c *session) readHeartbeat(ctx context.Context) (uint64, error) {
	// From MariaDB 12 on, read_only is a word.
	r, err := c.queryRow(ctx, "SELECT "+tag+" number FROM solevip.heartbeat "+
		"WHERE id = 1 AND CONCAT(@@global.read_only) IN ('0', 'OFF')")
	if refusedWith(err, errNoTable, errNoSchema, errLockWait) {
		return 0, nil
	}
	return uint64(r.number("number")), err
}

func (c *session) readPosition(ctx context.Context) (string, error) {
	if c.pool.MariaDB {
		r, err := c.queryRow(ctx, "SELECT @@global.gtid_binlog_pos AS logged, "+
			"@@global.gtid_domain_id AS domain, @@global.server_id AS server")
		return ownDomains(r["logged"], r["domain"], r["server"]), err
	}
	// A commit is visible a moment before its GTID moves from the owned to the executed ones.
	owned, err := c.queryRow(ctx, "SELECT @@global.gtid_owned AS gtids, @@global.server_uuid AS server")
	if err != nil {
		return "", err
	}
	// No replica can receive a purged transaction, such as one that a dump has only declared.
	r, err := c.queryRow(ctx, "SELECT GTID_SUBTRACT(@@global.gtid_executed, @@global.gtid_purged) AS logged")
	return strings.Trim(r["logged"]+ownCommits(owned["gtids"], owned["server"]), ","), err
}

// ownDomains returns the end of a MariaDB server's own domain, and of those that its sessions wrote
// to last. The others end with what it once applied, which a replica may have got in another way.
func ownDomains(position, domain, server string) string {
	var own []string
	for gtid := range strings.SplitSeq(position, ",") {
		if parts := strings.Split(gtid, "-"); len(parts) == 3 && (parts[0] == domain || parts[1] == server) {
			own = append(own, gtid)
		}
	}
	return strings.Join(own, ",")
}

var ownerSuffix = regexp.MustCompile(`#\d+`)

// ownCommits returns a MySQL server's own GTIDs in gtid_owned, each set after a comma.
func ownCommits(owned, server string) (sets string) {
	for set := range strings.SplitSeq(ownerSuffix.ReplaceAllString(owned, ""), ",") {
		if set = strings.TrimSpace(set); strings.HasPrefix(set, server+":") {
			sets += "," + set
		}
	}
	return sets
}

var positionPattern = regexp.MustCompile(`^[\w\s:,-]*$`)

// Await implements [verify.Source].
func (s *Source) Await(ctx context.Context, position string) (bool, error) {
	if !positionPattern.MatchString(position) {
		return false, errors.New("the request has an invalid position")
	}
	return withSession(ctx, s, func(c *session) (bool, error) {
		function := "WAIT_FOR_EXECUTED_GTID_SET"
		if c.pool.MariaDB {
			function = "MASTER_GTID_WAIT"
		}
		r, err := c.queryRow(ctx, "SELECT "+function+"("+quoteText(position)+", 1) AS late")
		if err != nil {
			return false, fmt.Errorf("wait for the primary's position: %w", err)
		}
		return r["late"] == "0", nil
	})
}
