package guard

import (
	"time"

	"github.com/mdlayher/netlink"

	"github.com/solevip/solevip/vip/internal/subject"
)

const (
	// MinTimeout is the shortest timeout that an entry may have. Kernels before 6.12 treat less
	// than one tick as no limit at all.
	MinTimeout = 20 * time.Millisecond
	// Jitter is how much the kernel's ticks may shorten a timeout: two ticks at 100 Hz.
	Jitter = 20 * time.Millisecond
	// ArmCost is a generous estimate of the time that a transaction takes for each subject.
	ArmCost = 20 * time.Microsecond
	// ArmTries is how often a transaction is attempted if it takes too long for its timeouts.
	ArmTries = 4
)

// Live holds the subjects that are live in at least one of their sets.
type Live map[subject.Key]Span

// Span is the time left until the first and the last of some elements end.
type Span struct {
	First, Last time.Duration

	missing int // the number of the subject's sets in which it is not live
}

// Span reports whether all subjects are live in all their sets, and if so for how long.
func (l Live) Span(subjects ...subject.Key) (open Span, all bool) {
	for i, key := range subjects {
		s, there := l[key]
		if !there || s.missing > 0 {
			return Span{}, false
		}
		if i > 0 {
			s = Span{First: min(s.First, open.First), Last: max(s.Last, open.Last)}
		}
		open = s
	}
	return open, true
}

// liveSets opens and closes subjects. It changes elements only, never a rule.
type liveSets struct {
	conn     *conn
	layout   *layout
	baseline *baseline
	clock    func() time.Duration

	pool      map[subject.Key]int // see members; nil if it must be read from the kernel
	poolRead  bool                // the members were read from the kernel, so some may be missing
	lastCount int                 // the size of the last result of readBack, to allocate the next
}

func (l *liveSets) arm(entries []Entry) error {
	messages, entries, err := l.armPool(entries)
	if err != nil {
		return err
	}
	for kind, part := range l.layout.split(entries) {
		messages = append(messages, rearming(kind.live, part)...)
	}
	return l.commit(messages)
}

func (l *liveSets) shut(subjects []subject.Key) error {
	if len(subjects) == 0 {
		return nil
	}
	pooled := l.layout.pools() && (l.pool == nil || l.poolRead || len(l.pool) > 0)
	for _, s := range subjects {
		delete(l.pool, s)
	}
	var messages []netlink.Message
	for kind, part := range l.layout.split(Entries(subjects, time.Millisecond, false)) {
		if messages = append(messages, removing(kind.live, part)...); pooled {
			messages = append(messages, removing(kind.pooled, part)...)
		}
	}
	return l.commit(messages)
}

func (l *liveSets) readBack() (Live, error) {
	seen := make(Live, l.lastCount)
	for _, set := range l.layout.timed() {
		err := l.conn.elements(set, func(s subject.Key, left time.Duration) {
			is, before := seen[s]
			if !before {
				is = Span{left, left, len(l.layout.of(s))}
			}
			seen[s] = Span{min(is.First, left), max(is.Last, left), is.missing - 1}
		})
		if err != nil {
			return nil, err
		}
	}
	if err := l.readBackPool(seen); err != nil {
		return nil, err
	}
	l.lastCount = len(seen)
	return seen, nil
}

func (l *liveSets) commit(messages []netlink.Message) error {
	err := l.baseline.commitElements(messages)
	if err != nil {
		l.forgetPool() // building the messages has already changed the list of members
	}
	return err
}
