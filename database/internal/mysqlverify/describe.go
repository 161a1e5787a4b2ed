package mysqlverify

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/database/verify"
	"github.com/solevip/solevip/internal/host/sleep"
)

const (
	// mostNames limits the objects in one query.
	mostNames = 500
	// lockPatience is how long a description is repeated while an object may be locked. A brief DDL
	// statement on any table of its schema can make it seem so.
	lockPatience, lockPause = time.Second, 20 * time.Millisecond
)

// descriptions are those of the objects that exist or are locked, by name.
type descriptions map[string]verify.Description

// Describe implements [verify.Source].
func (s *Source) Describe(ctx context.Context, names []verify.Name) ([]verify.Description, error) {
	groups := map[verify.Name][]string{} // by kind and schema
	for _, n := range names {
		if group := (verify.Name{Kind: n.Kind, Schema: n.Schema}); isCompared(n) {
			groups[group] = append(groups[group], n.Name)
		}
	}
	return withSession(ctx, s, func(c *session) ([]verify.Description, error) {
		found := map[verify.Name]verify.Description{}
		for group, members := range groups {
			for some := range slices.Chunk(members, mostNames) {
				described, err := c.describeGroup(ctx, group.Kind, group.Schema, some)
				if err != nil {
					return nil, fmt.Errorf("definitions of the kind %q: %w", group.Kind, err)
				}
				for _, name := range some {
					found[verify.Name{Kind: group.Kind, Schema: group.Schema, Name: name}] = described[name]
				}
			}
		}
		all := make([]verify.Description, len(names))
		for i, n := range names {
			all[i] = found[n]
		}
		return all, nil
	})
}

// isCompared reports whether [Source.List] could return a name.
func isCompared(n verify.Name) bool {
	switch n.Kind {
	case verify.KindSchema:
		return n.Schema == "" && isUsersSchema(n.Name)
	case verify.KindAccount:
		return n.Schema == "" && isText(n.Name) && isUsersAccount(userOf(n.Name))
	}
	return isUsersSchema(n.Schema) && isName(n.Name) && !isInternalName(n.Name)
}

// describeGroup describes objects of one kind and schema.
func (c *session) describeGroup(
	ctx context.Context, kind verify.Kind, schema string, names []string,
) (descriptions, error) {
	for end := time.Now().Add(lockPatience); ; sleep.For(ctx, lockPause) {
		found, err := c.describeOnce(ctx, kind, schema, names)
		isLocked := func(name string) bool { return found[name].Skip == verify.Locked }
		if err != nil || kind == verify.KindTable || !slices.ContainsFunc(names, isLocked) || time.Now().After(end) {
			return found, err
		}
	}
}

func (c *session) describeOnce(
	ctx context.Context, kind verify.Kind, schema string, names []string,
) (found descriptions, err error) {
	switch kind {
	case verify.KindTable:
		found, err = c.describeTables(ctx, schema, names)
	case verify.KindAccount:
		found, err = c.describeAccounts(ctx, names)
	default:
		found, err = c.describePrograms(ctx, kind, schema, names)
	}
	if skip, _ := skipFor(err); skip == verify.Locked && !refusedWith(err, errNoColumn, errNoTable) {
		found = descriptions{}
		found.lockMissing(names)
		return found, nil
	}
	return found, err
}

// lockMissing marks the objects that were not found as locked.
func (d descriptions) lockMissing(names []string) {
	for _, name := range names {
		if !d[name].Exists {
			d[name] = verify.Description{Skip: verify.Locked}
		}
	}
}

var (
	dropsSchema = regexp.MustCompile(`(?is)\b(DROP|REPLACE)\s+(DATABASE|SCHEMA)\b`)
	dropsTable  = regexp.MustCompile(`(?is)\b(DROP|REPLACE)\s+(DATABASE|SCHEMA|TABLES?)\b`)
)

// isBeingDropped reports whether a running statement may have removed an object of a kind. MariaDB
// logs a DROP only after it has deleted all files, which can take minutes.
func (c *session) isBeingDropped(ctx context.Context, kind verify.Kind) (bool, error) {
	drops := dropsSchema
	if kind == verify.KindTrigger && c.pool.MariaDB {
		drops = dropsTable
	}
	sessions, err := c.query(ctx, "SHOW FULL PROCESSLIST")
	return slices.ContainsFunc(sessions, func(s row) bool { return drops.MatchString(s["info"]) }), err
}

// hashTexts returns the hash of a list.
func hashTexts(texts []string) uint64 {
	hash := sha256.New()
	for _, text := range texts {
		fmt.Fprintf(hash, "%d:%s", len(text), text)
	}
	return binary.BigEndian.Uint64(hash.Sum(nil))
}

// format returns a row as one unambiguous text.
func (r row) format() string {
	var pairs []string
	for _, column := range slices.Sorted(maps.Keys(r)) {
		pairs = append(pairs, column, r[column])
	}
	return fmt.Sprintf("%q", pairs)
}

// only returns some columns of a row.
func (r row) only(columns ...string) row {
	some := maps.Clone(r)
	maps.DeleteFunc(some, func(column, _ string) bool { return !slices.Contains(columns, column) })
	return some
}
