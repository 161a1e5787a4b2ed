package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Propose has a command agreed. A nil error means that it was carried out, a *arbiter.Refusal that
// it was refused; the record is the ledger at that instant or a little later. With any other error
// but arbiter.ErrNotProposed and arbiter.ErrNotYou the outcome is unknown.
//
// It tries until ctx is done, so give it a deadline. However often it tries, the command is carried out
// once at most.
func (l *Ledger) Propose(ctx context.Context, cmd arbiter.Command) (arbiter.Record, error) {
	seen, _ := l.feed.Record()
	if err := seen.Proposable(l.opt.Self, cmd); err != nil {
		return arbiter.Record{}, err
	}
	return l.agree(ctx, seen, cmd)
}

// errJustConnected postpones a take. It says nothing about etcd's quorum.
var errJustConnected = errors.New("this node has just connected to the ledger")

// agree is [Ledger.Propose] whatever version is in force.
func (l *Ledger) agree(ctx context.Context, seen arbiter.Record, cmd arbiter.Command) (arbiter.Record, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.lifetime, cancel)()
	out := l.dispatch(ctx, seen, cmd)
	if out.err == nil {
		return out.view.record, out.refusals[0]
	}
	if !errors.Is(out.err, errJustConnected) {
		l.doubted()
	}
	return arbiter.Record{}, fmt.Errorf("%v: %w", cmd, out.err)
}

// dispatch proposes a command alone, or in a batch.
func (l *Ledger) dispatch(ctx context.Context, seen arbiter.Record, cmd arbiter.Command) outcome {
	if _, isRenewal := cmd.(arbiter.Renew); isRenewal {
		defer l.turns.beginRenewal(ctx, l.timing.attempt/2)()
	}
	group, size := batched(seen, cmd)
	if size == 0 {
		return l.propose(ctx, cmd)
	}
	if err := l.admit(ctx, cmd); err != nil { // here it holds up no other
		return outcome{err: err}
	}
	return l.batcher.do(ctx, groupCommand{command: cmd, group: group, size: size})
}

// outcome is what commands came to. Without an error it has a refusal or nil for each.
type outcome struct {
	view     *view
	refusals []error
	err      error
}

// of is the outcome of one of the commands.
func (o outcome) of(i int) outcome {
	if o.err == nil {
		o.refusals = o.refusals[i : i+1]
	}
	return o
}

// propose has commands agreed in one transaction, whose conditions also cover those that are refused.
func (l *Ledger) propose(ctx context.Context, cmds ...arbiter.Command) outcome {
	op := l.operation()
	// What was watched is good enough to try with: the transaction compares. A refusal must come
	// from what was read since the call.
	base, fresh := l.guess(), false
	var lost error // of an attempt that may have been carried out
	for {
		if base == nil || !fresh && needsOfAll(base.record, cmds).ranges() {
			v, err := l.read(ctx)
			if err != nil {
				return outcome{err: unknownOr(lost, err)}
			}
			base, fresh = v, true
		}
		if err := l.admit(ctx, cmds...); err != nil {
			return outcome{err: err}
		}
		next, refusals := applyAll(base.record, cmds)
		if !slices.Contains(refusals, nil) {
			if fresh {
				return outcome{base, refusals, nil}
			}
			base = nil
			continue
		}
		t := transaction{base: base, needs: needsOfAll(base.record, cmds), difference: base.difference(next, op), op: op}
		v, done, err := l.commit(ctx, t, &lost)
		if err != nil || done {
			return outcome{v, refusals, err}
		}
		base, fresh = v, true
	}
}

func applyAll(r arbiter.Record, cmds []arbiter.Command) (_ arbiter.Record, refusals []error) {
	batch := arbiter.NewBatch(r)
	for _, c := range cmds {
		refusals = append(refusals, batch.Apply(c))
	}
	return batch.Record(), refusals
}

func (l *Ledger) proposeBatch(ctx context.Context, cmds ...arbiter.Command) outcome {
	defer l.turns.batch(ctx, len(cmds))()
	return l.propose(ctx, cmds...)
}

// guess is the newest view, if it is one of this life that may be acted on.
func (l *Ledger) guess() *view {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exact == nil || l.wentBack != "" {
		return nil
	}
	return l.newest
}

// admit keeps a node that has met the ledger only now from taking anything too early.
func (l *Ledger) admit(ctx context.Context, cmds ...arbiter.Command) error {
	if !slices.ContainsFunc(cmds, func(c arbiter.Command) bool { _, take := c.(arbiter.Take); return take }) {
		return nil
	}
	left := l.startWait(ctx)
	l.mu.Lock()
	left = max(left, l.early())
	l.mu.Unlock()
	if left > 0 {
		sleep.For(ctx, left)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w, and waits %v before taking a group: %w", errJustConnected, l.timing.wait, arbiter.ErrNotProposed)
	}
	return nil
}

// notProposed marks an error before anything was sent.
func notProposed(err error) error {
	if errors.Is(err, arbiter.ErrNotProposed) {
		return err
	}
	return fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err)
}

// transaction writes a difference if what it depends on is still as in base.
type transaction struct {
	base *view
	needs
	difference
	op string
}

// etcd allows 128 operations on each level of a transaction by default, and as many less on the
// level below as there are above it.
const maxOps = 60

// send makes one attempt. Both branches end with what changed after revision since.
func (t *transaction) send(ctx context.Context, c *clientv3.Client, prefix string, since int64) (*clientv3.TxnResponse, error) {
	var conds []clientv3.Cmp
	for _, k := range t.keys {
		conds = append(conds, clientv3.Compare(clientv3.ModRevision(prefix+k), "=", t.base.keys[k].mod))
	}
	unchanged := func(under string) {
		conds = append(conds, clientv3.Compare(clientv3.ModRevision(prefix+under), "<", t.base.rev+1).WithPrefix())
	}
	for _, s := range t.spans {
		conds = append(conds, clientv3.Compare(clientv3.ModRevision(prefix+groupKey(s.first)), "<", t.base.rev+1).WithRange(prefix+groupKey(s.last)+"\x00"))
	}
	if t.whole {
		unchanged("")
	}
	if t.groups {
		unchanged(groupPrefix)
	}
	if t.fences {
		unchanged(fencePrefix)
	}
	changes := clientv3.OpGet(prefix, clientv3.WithPrefix(), clientv3.WithMinModRev(since+1))
	return c.Txn(ctx).If(conds...).Then(append(t.writes(prefix), changes)...).Else(changes).Commit()
}

// writes nests the operations when there are many.
func (t *transaction) writes(prefix string) []clientv3.Op {
	var ops []clientv3.Op
	for _, k := range t.written() {
		ops = append(ops, clientv3.OpPut(prefix+k, t.puts[k]))
	}
	for _, k := range t.deletes {
		ops = append(ops, clientv3.OpDelete(prefix+k))
	}
	switch {
	case len(ops) <= maxOps:
		return ops
	case len(ops) <= maxOps*maxOps:
		return nest(ops, maxOps)
	}
	return nest(nest(ops, maxOps/2), maxOps/2)
}

func nest(ops []clientv3.Op, each int) (nested []clientv3.Op) {
	for part := range slices.Chunk(ops, each) {
		nested = append(nested, clientv3.OpTxn(nil, part, nil))
	}
	return nested
}

// broken says that a view shows why the conditions didn't hold.
func (t *transaction) broken(v *view) bool {
	for _, k := range t.keys {
		if v.keys[k].mod != t.base.keys[k].mod {
			return true
		}
	}
	return t.ranges() // which were read, not watched
}

// overwritten says that every key which the transaction would have written has changed since, and so often
// that the operations which it names don't reach back to base: what was written before is not to be seen.
func (t *transaction) overwritten(v *view) bool {
	for _, k := range t.written() {
		was, is := t.base.keys[k], v.keys[k]
		if is.mod == was.mod || len(was.ops) > 0 && is.created == was.created && slices.Contains(is.ops, was.ops[0]) {
			return false
		}
	}
	return true
}

// commit tries a transaction until it is answered. When its conditions don't hold any more, and none
// of the attempts was carried out, it is not done and the view shows what has changed.
//
// An attempt that was not answered may be carried out later, but not once another was answered:
// carried out, either breaks the other's conditions; and conditions that are broken stay broken.
//
// Lost is the error of an attempt whose outcome isn't known.
func (l *Ledger) commit(ctx context.Context, t transaction, lost *error) (*view, bool, error) {
	for n := 0; ; n++ {
		since, before, sent := l.lastExact(), l.known(), time.Now()
		if since == nil {
			return nil, false, unknownOr(*lost, ErrWentBack)
		}
		var got *clientv3.TxnResponse
		err := l.ends.ask(ctx, l.lifetime, l.ends.limit(n), func(ctx context.Context, c *clientv3.Client) (err error) {
			got, err = t.send(ctx, c, l.prefix, since.rev)
			return err
		})
		l.noteWrite(got, err)
		switch {
		case err == nil:
			v, err := l.absorbTxn(ctx, t, since, before, got, sent)
			return l.judge(t, v, got.Succeeded, lost, err)
		case permanent(err):
			return nil, false, unknownOr(*lost, withHint(err))
		case !errors.Is(err, errUnsent):
			*lost = err
		}
		if ctx.Err() != nil {
			return nil, false, unknownOr(*lost, withHint(err))
		}
		sleep.For(ctx, between(n))
		if len(t.puts) > maxOps { // on a slow link, attempts in a row would leave no room for a beat
			l.turns.renewing.await(ctx)
		}
	}
}

// unknownOr is the error of a transaction that was not answered: of unknown outcome if an attempt was
// lost, otherwise without effect for the reason given.
func unknownOr(lost, reason error) error {
	if lost != nil {
		return fmt.Errorf("outcome unknown: %w; ended by: %v", withHint(lost), reason) // which may say that nothing was proposed by then
	}
	return notProposed(reason)
}

func (l *Ledger) absorbTxn(ctx context.Context, t transaction, since, before *view, got *clientv3.TxnResponse, sent time.Time) (*view, error) {
	changes := got.Responses[len(got.Responses)-1].GetResponseRange()
	v, err := l.absorb(since, before, changes, (*pb.TxnResponse)(got).Header, sent)
	if errors.Is(err, errGap) || err == nil && !got.Succeeded && !t.broken(v) {
		return l.fetch(ctx)
	}
	return v, err
}

// judge says what an answered transaction came to.
func (l *Ledger) judge(t transaction, v *view, succeeded bool, lost *error, err error) (*view, bool, error) {
	switch {
	case succeeded && err != nil:
		return nil, false, fmt.Errorf("committed, but the result could not be read from etcd: %w", err)
	case succeeded:
		return v, true, nil
	case err != nil:
		return nil, false, unknownOr(*lost, err)
	case v.bears(t.op, t.written()):
		return v, true, nil // an attempt of ours was carried out: a lost one, or one that the client repeated itself
	case *lost == nil:
		return v, false, nil
	case !t.overwritten(v):
		*lost = nil // it was not, and never will be
		return v, false, nil
	}
	return nil, false, fmt.Errorf("outcome unknown: %w", *lost)
}

// sendOnce makes one attempt of a transaction that is no command.
func (l *Ledger) sendOnce(ctx context.Context, t *transaction, since int64) (*clientv3.TxnResponse, error) {
	var got *clientv3.TxnResponse
	err := l.ends.ask(ctx, l.lifetime, 4*l.timing.attempt, func(ctx context.Context, c *clientv3.Client) (err error) {
		got, err = t.send(ctx, c, l.prefix, since)
		return err
	})
	return got, withHint(err)
}
