package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/ledgers"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/raftnode"
)

const ledgerImportUsage = `import initializes the configured ledger from an export. Run it on one node. A ledger
on etcd or at remote arbiters must be empty or sealed. For the embedded one, stop this node's daemon.

  solevip ledger import ledger.json -c /etc/solevip/solevip.yaml
  solevip ledger import ledger.json --off db2 --yes-i-mean orders  # in scripts

A sealed export moves the ledger. Afterwards restart each daemon with the new configuration, holders last.
Databases keep their primary.

Any other export is a backup. Stop the daemons of all nodes first. Each previous holder must then
release its groups, have rebooted, or be fenced, and you name each database's primary. Restore the
embedded ledger only when a majority is lost for good: a node that lost its disk rejoins by itself.

Epochs jump ahead in both cases.`

// nodeFlags are those of a verb that works on a node's state directory.
func nodeFlags(c *cobra.Command) *app.Paths {
	var f app.Paths
	c.Flags().StringVarP(&f.Config, "config", "c", app.DefaultConfig, "configuration file")
	c.Flags().StringVar(&f.Node, "node", "", "this node's name in the configuration")
	c.Flags().StringVar(&f.StateDir, "state-dir", app.DefaultStateDir, "the node's state directory")
	return &f
}

func loadFor(f *app.Paths) (node string, conf config.Config, err error) {
	text, err := config.Read(f.Config)
	if err != nil {
		return "", conf, err
	}
	if node, err = app.NodeIn(f.Node, text); err == nil {
		conf, err = config.Parse(f.Config, text, config.Options{Node: node, Files: config.WarnFiles}) // etcd may want a password
	}
	return node, conf, err
}

// importer is one run of solevip ledger import.
type importer struct {
	paths    *app.Paths
	off      []string
	asBackup bool

	node   string
	conf   config.Config
	place  lineage.Place // that the file names
	note   lineage.Note  // of the state directory
	backup api.LedgerBackup
	export arbiter.Record
}

func newLedgerImport() *cobra.Command {
	c := &cobra.Command{Use: "import FILE", Short: "move the ledger, or restore it from a backup", Long: ledgerImportUsage, Args: cli.Exactly("FILE")}
	i := &importer{paths: nodeFlags(c)}
	c.Flags().StringSliceVar(&i.off, "off", nil, "an unreachable node that you know is powered off")
	c.Flags().BoolVar(&i.asBackup, "as-backup", false, "import a sealed export like any other backup")
	sure := addClusterWord(c)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if err := i.read(c.Context(), args[0]); err != nil {
			return err
		}
		if i.export.Sealed() && i.place.Backend == lineage.Raft && ledgers.ImportedByPeer(c.Context(), i.conf, i.node, i.export.Seal.ID) {
			// A second ledger would keep this node out of the first, which may wait for it.
			_, err := fmt.Fprintf(c.OutOrStdout(), "%v came from this export already; nothing has changed\nnext: restart the daemon here with this configuration\n", i.place)
			return err
		}
		if !i.export.Sealed() || i.place.Backend == lineage.Raft {
			unlock, err := daemon.Lock(i.paths.StateDir)
			if err != nil && i.export.Sealed() {
				return hint.With(err, "the embedded ledger is created in this directory: stop this node's daemon first, or import on a node that holds no group")
			} else if err != nil {
				return hint.With(err, "stop the daemons of all nodes first")
			}
			defer unlock() // the lock ends with the process anyway
		}
		r, err := i.record(c.Context())
		if err != nil {
			return err
		}
		if err := confirmCluster(c, i.question(), i.conf.Cluster.Name, *sure, "nothing was imported"); err != nil {
			return err
		}
		if i.place.Backend == lineage.Raft {
			return i.intoRaft(c.OutOrStdout(), r)
		}
		return i.intoOther(c.Context(), c.OutOrStdout(), r)
	}
	return c
}

// read reads the configuration, the export and the state directory's note.
func (i *importer) read(ctx context.Context, file string) (err error) {
	if i.node, i.conf, err = loadFor(i.paths); err != nil {
		return err
	}
	i.place = lineage.PlaceOf(i.conf)
	if i.backup, i.export, err = readBackup(file, i.conf.Cluster.Name); err != nil {
		return err
	}
	for _, name := range i.off {
		if _, known := i.conf.Node(name); !known || name == i.node {
			return cli.UsageError(hint.With(fmt.Errorf("--off %s: no other node has this name", name), "give the names of nodes that are powered off"))
		}
	}
	if i.asBackup {
		i.export.Seal = arbiter.Seal{}
	}
	i.note, _ = lineage.Read(i.paths.StateDir) // what can't be read vouches for no seal
	if !i.export.Sealed() {
		return nil
	}
	return i.sealInForce(ctx)
}

// noteTime is how long a daemon may take to note a seal that it has seen.
const noteTime = 5 * time.Second

// sealInForce refuses a sealed export unless its seal is the last thing that this node knows of the
// ledger. Any later ledger may have given the databases to other writers.
func (i *importer) sealInForce(ctx context.Context) error {
	const asBackup = "to use it as a backup, stop all daemons and add --as-backup"
	for until := time.Now().Add(noteTime); i.note.Seal != i.export.Seal.ID; {
		switch {
		case i.note.Origin != i.export.Origin.ID && i.note.Era > i.export.Era():
			return hint.With(fmt.Errorf("%s has been part of a later ledger, so this export is out of date", i.node),
				"to move the ledger again, make a new export with solevip ledger export --seal; "+asBackup)
		case i.note.Backend == "" || time.Now().After(until) || ctx.Err() != nil:
			return hint.With(fmt.Errorf("%s doesn't show that this export's seal is in force", i.paths.StateDir),
				"import on a node that was running when the ledger was sealed, and name its --state-dir; "+asBackup)
		}
		time.Sleep(noteTime / 100)
		i.note, _ = lineage.Read(i.paths.StateDir)
	}
	return nil
}

// restores reports whether the embedded ledger is restored from its own backup. The former one then
// loses its majority to the new one, so no node needs to be waited for.
func (i *importer) restores() bool {
	if i.export.Sealed() || i.place.Backend != lineage.Raft || i.backup.Backend != "" {
		return false
	}
	doubt := lineage.Check(i.paths.StateDir, i.note, i.place)
	return doubt == nil || doubt.Backend() == lineage.Raft
}

// record is the ledger to begin with.
func (i *importer) record(ctx context.Context) (arbiter.Record, error) {
	var groups, members []string
	for _, g := range i.conf.Groups {
		if g.Protection != config.ProtectVRRP {
			groups, members = append(groups, g.Name), append(members, g.Members...)
		}
	}
	r := arbiter.Imported(i.export, rand.Text(), groups...)
	if i.export.Sealed() {
		return r.After(i.note.Era), nil
	}
	// Only the daemons of an embedded ledger listen, so elsewhere silence would prove nothing.
	running, err := othersSilent(ctx, i.conf, i.node, func(node string) bool { return i.backup.Backend != "" || slices.Contains(i.off, node) })
	switch {
	case err != nil:
		return r, err
	case !i.restores():
		slices.Sort(members)
		isOff := func(node string) bool { return slices.Contains(i.off, node) && !slices.Contains(running, node) }
		r = r.AwaitAll(slices.DeleteFunc(slices.Compact(members), isOff)...)
	}
	return r.Await(running...).After(i.note.Era), nil
}

func (i *importer) question() string {
	switch {
	case i.export.Sealed():
		return fmt.Sprintf("The export that %s sealed at %s will be imported into %v.", i.export.Seal.Operator, time.UnixMilli(i.export.Seal.At).UTC().Format(time.RFC3339), i.place)
	case i.restores(): // nobody can see whether the disks of stopped nodes would still make a majority
		return fmt.Sprintf("The ledger of %s will be restored from the backup of %s; all later changes are lost. This is right\nonly when the disks of most nodes are lost for good.", i.conf.Cluster.Name, i.backup.At)
	}
	return fmt.Sprintf("The backup of %s will be imported into %v; all later changes are lost.\nThe daemons of all nodes must be stopped.", i.backup.At, i.place)
}

func (i *importer) intoRaft(out io.Writer, r arbiter.Record) error {
	dir := i.paths.StateDir
	next := fmt.Sprintf("start the daemon here; on each other node move %s/raft away and start the daemon; then solevip cluster add NODE for each", dir)
	var invited []string
	if !i.restores() {
		next = "start the daemon here; then restart the daemon of each other node with this configuration, holders last"
		for _, n := range i.conf.Cluster.Nodes {
			if n.Name != i.node {
				invited = append(invited, n.Name)
			}
		}
	}
	former, err := raftnode.Import(dir, i.node, i.conf.Cluster.Name, r, invited)
	if err == nil {
		err = lineage.JoinImported(dir, i.note.Seeing(i.place, "", r))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s initialized the ledger of %s from the %s\n", i.node, i.conf.Cluster.Name, i.source())
	if former != "" {
		fmt.Fprintf(out, "the previous ledger was saved in %s\n", former)
	}
	i.report(out, r, next)
	return nil
}

// importTime is enough for a ledger with thousands of groups.
const importTime = time.Minute

func (i *importer) intoOther(ctx context.Context, out io.Writer, r arbiter.Record) error {
	ctx, cancel := context.WithTimeout(ctx, importTime)
	defer cancel()
	now, err := ledgers.Import(ctx, i.conf, i.node, r)
	refusal, refused := errors.AsType[*arbiter.Refusal](err)
	switch {
	case errors.Is(err, ledgers.ErrSameLedger):
		return hint.With(err, "name the new configuration file with -c; to cancel the migration: solevip ledger unseal")
	case refused:
		return fmt.Errorf("nothing was imported into %v: %s", i.place, refusal.Detail)
	case errors.Is(err, arbiter.ErrNotProposed):
		return hint.With(fmt.Errorf("nothing was imported into %v: %w", i.place, err), "check the ledger section of the configuration, then run the command again")
	case err != nil:
		return hint.With(fmt.Errorf("the outcome of the import into %v is unknown: %w", i.place, err), "run the command again: a ledger that is in use is never replaced")
	case now.Origin.ID != r.Origin.ID:
		fmt.Fprintf(out, "%v came from this export already; nothing has changed\n", i.place)
	default:
		fmt.Fprintf(out, "%v was initialized from the %s\n", i.place, i.source())
	}
	i.report(out, now, "restart the daemon of each node with this configuration, holders last")
	return nil
}

func (i *importer) source() string {
	if i.export.Sealed() {
		return "sealed export of " + i.backup.At
	}
	return "backup of " + i.backup.At
}

// report says what becomes of each group's former holder and of its database, and what to do next.
func (i *importer) report(out io.Writer, r arbiter.Record, next string) {
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		g := r.Groups[name]
		_, fenceable := i.conf.FencingOf(g.Suspect.Node)
		switch was := g.Suspect.Node; {
		case was == "" || was == i.node && i.restores():
		case r.Awaits(g) && !i.restores():
			fmt.Fprintf(out, "%s was on %[2]s: no node fences %[2]s or takes over %[1]s until the daemon of %[2]s is restarted\n", name, was)
		case r.Awaits(g):
			fmt.Fprintf(out, "%s was on %[2]s, which is still powered on: no node fences %[2]s or takes over %[1]s until the daemon of %[2]s is started\n", name, was)
		case slices.Contains(i.off, was) && !fenceable:
			fmt.Fprintf(out, "%s was on %[2]s, which you declared powered off: it has no fence device, so once there is a quorum, run solevip fence confirm %[2]s\n", name, was)
		case r.Nodes[was].Fenced || slices.Contains(i.off, was):
			fmt.Fprintf(out, "%s was on %[2]s, which you declared powered off: %[2]s will be fenced to make sure\n", name, was)
		default:
			fmt.Fprintf(out, "%s was on %[2]s, which is not in the configuration: if %[2]s is powered off, run solevip fence confirm %[2]s\n", name, was)
		}
		if d := g.Data; d.Primary != "" {
			fmt.Fprintf(out, "the database of %s keeps its primary, %s\n", name, d.Primary)
		} else if d.Known() {
			fmt.Fprintf(out, "the database of %s stays read-only until you choose its primary (in the backup, %s was the primary): solevip db accept-loss %[1]s --to NODE --reason TEXT\n", name, d.Former)
		}
	}
	if r.Absent() != "" {
		fmt.Fprintf(out, "no group is taken before all of these have joined: %s\n", r.Origin.Awaited)
	}
	if len(i.off) > 0 && !i.export.Sealed() && !i.restores() {
		fmt.Fprintf(out, "%s must not start with the previous configuration while the previous ledger runs, or a VIP may be up on two nodes: stop that ledger and its arbiters for good\n", strings.Join(i.off, " and "))
	}
	fmt.Fprintln(out, "next: "+next)
}
