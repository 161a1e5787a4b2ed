package wire

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/notify"
	"github.com/solevip/solevip/notify/courier"
	"github.com/solevip/solevip/notify/fifo"
	"github.com/solevip/solevip/notify/mail"
	"github.com/solevip/solevip/notify/script"
	"github.com/solevip/solevip/notify/webhook"
)

const (
	// lastWords is how long the end of the daemon waits for notifications.
	lastWords = 5 * time.Second
	// scriptsAtOnce is for how many groups a script runs at the same time.
	scriptsAtOnce = 8
)

// notifications has those told that the file names, until the undo stack ends it.
func (w *Wiring) notifications(o *daemon.Options) error {
	var routes []courier.Route
	for _, n := range w.Conf.NotifiedBy(w.Node) {
		made, err := w.routes(n)
		if w.doWithout("an entry of notify", err) {
			continue
		}
		if err != nil {
			return fmt.Errorf("notify: %w", err)
		}
		routes = append(routes, made...)
	}
	if len(routes) == 0 {
		return nil
	}
	office := courier.Open(w.log.With("component", "notify"), routes...)
	w.undo.OnStop("notifications", func() error {
		ctx, cancel := context.WithTimeoutCause(context.Background(), lastWords, fmt.Errorf("%v are over", lastWords))
		defer cancel()
		office.Close(ctx)
		return nil
	})
	o.Notify = office.Tell
	Inspect(o, office.Problems)
	return nil
}

// checkNotify says why nobody can be notified by an entry of the file. It makes no FIFO, which needs nothing of it.
func checkNotify(node string) func(config.Notify) error {
	return func(n config.Notify) error {
		if n.FIFO != nil {
			return nil
		}
		_, err := (&Wiring{Node: node}).routes(n)
		return err
	}
}

// routes are those of one entry of the file: mail has one for each recipient.
func (w *Wiring) routes(n config.Notify) ([]courier.Route, error) {
	var routes []courier.Route
	var err error
	switch {
	case n.Script != nil:
		routes, err = scriptRoutes(n.Script)
	case n.Keepalived != nil:
		routes, err = w.keepalivedRoutes(n)
	case n.FIFO != nil:
		routes, err = w.fifoRoutes(n.FIFO)
	case n.Mail != nil:
		routes, err = w.mailRoutes(n.Mail)
	case n.Webhook != nil:
		routes, err = webhookRoutes(n.Webhook)
	}
	var kinds []notify.Kind
	for _, k := range n.Events {
		kinds = append(kinds, notify.Kind(k))
	}
	notifiers := w.Conf.Notifiers(n)
	mine := func(e notify.Event) bool { return e.Mine(notifiers...) }
	for i, r := range routes {
		routes[i].Wants = all(courier.Only(kinds...), courier.About(n.Groups...), roles(n.Roles), mine, r.Wants)
	}
	return routes, err
}

// roles wants some roles, and every event that is about something else; none named: every role.
func roles(wanted []string) func(notify.Event) bool {
	return func(e notify.Event) bool {
		return len(wanted) == 0 || e.Kind != notify.RoleChanged || slices.Contains(wanted, e.Role)
	}
}

// all wants what each of them wants.
func all(each ...func(notify.Event) bool) func(notify.Event) bool {
	return func(e notify.Event) bool {
		for _, wants := range each {
			if wants != nil && !wants(e) {
				return false
			}
		}
		return true
	}
}

func scriptRoutes(s *config.NotifyScript) ([]courier.Route, error) {
	user, err := userOf(s.User)
	t := script.New(script.Program{Path: s.Path, Args: s.Args}, script.Options{Timeout: s.Timeout, User: user})
	return []courier.Route{{Target: t, Policy: notify.ToScripts, PerGroup: scriptsAtOnce}}, err
}

// keepalivedRoutes have one for instances and one for sync groups, unless the file says which it is.
func (w *Wiring) keepalivedRoutes(n config.Notify) ([]courier.Route, error) {
	k := n.Keepalived
	user, err := userOf(k.User)
	if err != nil {
		return nil, err
	}
	program := func(p config.Program) script.Program { return script.Program{Path: p.Path, Args: p.Args} }
	var routes []courier.Route
	for _, group := range []bool{false, true} {
		t := script.NewKeepalived(script.KeepalivedOptions{
			Master: program(k.Master), Backup: program(k.Backup), Fault: program(k.Fault), Stop: program(k.Stop), Any: program(k.Notify),
			Group: group, Name: k.Name,
		}, script.Options{Timeout: k.Timeout, User: user, Detached: w.detachedWithout(k.Timeout)})
		fits := func(e notify.Event) bool {
			if k.As != "" {
				return group == (k.As == "group")
			}
			return group == (len(e.Instances) > 1)
		}
		routes = append(routes, courier.Route{Target: t, Policy: notify.ToScripts, Wants: all(fits, t.Wants), PerGroup: scriptsAtOnce})
	}
	return routes, nil
}

// fifoRoutes has a pipe. One that can't be made is tried again when there is something to tell.
func (w *Wiring) fifoRoutes(f *config.NotifyFIFO) ([]courier.Route, error) {
	t := fifo.New(f.Path, fifo.Format(f.Format))
	err := t.Make()
	if err == nil {
		err = giveTo(f.Path, f.User)
	}
	if err != nil {
		w.log.Warn("nobody can read notifications", "error", err)
	}
	if err := w.read(f); err != nil {
		return nil, err
	}
	w.undo.OnStop("fifo "+f.Path, t.Close)
	return []courier.Route{{Target: t, Policy: notify.ToReaders, Wants: t.Wants}}, nil
}

func (w *Wiring) mailRoutes(m *config.NotifyMail) ([]courier.Route, error) {
	ca, err := authority(m.CAFile, m.CA)
	if err != nil {
		return nil, err
	}
	var routes []courier.Route
	for _, to := range m.To {
		t, err := mail.New(mail.Options{
			Server: m.Server, Encryption: mail.Encryption(m.TLS), CA: ca, ServerName: m.ServerName,
			From: strings.ReplaceAll(m.From, "{node}", cmp.Or(w.Node, "node")), To: to,
			Username: m.Username, Password: m.Password.Reveal(), HELO: m.HELO, Timeout: m.Timeout,
		})
		if err != nil {
			return nil, err
		}
		routes = append(routes, courier.Route{Target: t, Policy: notify.ToPeople(m.Gather, m.Pause, m.RetryFor)})
	}
	return routes, nil
}

func webhookRoutes(h *config.NotifyWebhook) ([]courier.Route, error) {
	o := webhook.Options{URL: h.URL, Headers: http.Header{}, Agent: "solevip/" + app.Version(), Timeout: h.Timeout}
	for _, line := range h.Headers {
		o.Headers.Add(line.Name, line.Value.Reveal())
	}
	var err error
	if o.CA, err = authority(h.CAFile, h.CA); err != nil {
		return nil, err
	}
	t, err := webhook.New(o)
	return []courier.Route{{Target: t, Policy: notify.ToServers(h.RetryFor)}}, err
}
