// Package notifiers builds the targets of the section notify, and connects them to the daemon.
// Package notify decides what is sent.
package notifiers

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/certs"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/notify"
	"github.com/solevip/solevip/daemon/notify/courier"
	"github.com/solevip/solevip/daemon/notify/fifo"
	"github.com/solevip/solevip/daemon/notify/mail"
	"github.com/solevip/solevip/daemon/notify/script"
	"github.com/solevip/solevip/daemon/notify/webhook"
)

// scriptsAtOnce is the number of groups for which a script may run at the same time.
const scriptsAtOnce = 8

// Start delivers the daemon's events to the configured targets, until the cleanup runs.
func Start(env *startup.Env, o *daemon.Options) error {
	var routes []courier.Route
	for _, n := range env.Conf.NotifiedBy(env.Node) {
		made, err := routesOf(env, n)
		if env.Skip("an entry of notify", err) {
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
	dispatcher := courier.Open(env.Log.With("component", "notify"), routes...)
	env.OnStop("notifications", func() error {
		ctx, cancel := context.WithTimeoutCause(context.Background(), startup.StopGrace, fmt.Errorf("timed out after %v", startup.StopGrace))
		defer cancel()
		dispatcher.Close(ctx)
		return nil
	})
	o.Notify = dispatcher.Tell
	startup.AddProblems(o, dispatcher.Problems)
	return nil
}

// Validator returns a function that says why an entry of notify can't be built. It skips FIFOs,
// because building one creates it.
func Validator(node string) func(config.Notify) error {
	return func(n config.Notify) error {
		if n.FIFO != nil {
			return nil
		}
		_, err := routesOf(startup.Offline(config.Config{}, node, app.Paths{}), n)
		return err
	}
}

// routesOf builds the routes of one entry. Mail has one for each recipient.
func routesOf(env *startup.Env, n config.Notify) ([]courier.Route, error) {
	var routes []courier.Route
	var err error
	switch {
	case n.Script != nil:
		routes, err = scriptRoutes(n.Script)
	case n.Keepalived != nil:
		routes, err = keepalivedRoutes(env, n)
	case n.FIFO != nil:
		routes, err = fifoRoutes(env, n.FIFO)
	case n.Mail != nil:
		routes, err = mailRoutes(env, n.Mail)
	case n.Webhook != nil:
		routes, err = webhookRoutes(n.Webhook)
	}
	var kinds []notify.Kind
	for _, k := range n.Events {
		kinds = append(kinds, notify.Kind(k))
	}
	notifiers := env.Conf.Notifiers(n)
	mine := func(e notify.Event) bool { return e.Mine(notifiers...) }
	for i, r := range routes {
		routes[i].Wants = allOf(courier.Only(kinds...), courier.About(n.Groups...), withRoles(n.Roles), mine, r.Wants)
	}
	return routes, err
}

// withRoles filters role changes by the new role. Other events pass, and so does every role if none
// is named.
func withRoles(wanted []string) func(notify.Event) bool {
	return func(e notify.Event) bool {
		return len(wanted) == 0 || e.Kind != notify.RoleChanged || slices.Contains(wanted, e.Role)
	}
}

// allOf passes the events that all filters pass.
func allOf(each ...func(notify.Event) bool) func(notify.Event) bool {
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
	user, err := startup.User(s.User)
	t := script.New(script.Program{Path: s.Path, Args: s.Args}, script.Options{Timeout: s.Timeout, User: user})
	return []courier.Route{{Target: t, Policy: notify.ToScripts, PerGroup: scriptsAtOnce}}, err
}

// keepalivedRoutes builds one route for instances and one for sync groups. The key "as", or else
// the number of instances, selects between them.
func keepalivedRoutes(env *startup.Env, n config.Notify) ([]courier.Route, error) {
	k := n.Keepalived
	user, err := startup.User(k.User)
	if err != nil {
		return nil, err
	}
	program := func(p config.Program) script.Program { return script.Program{Path: p.Path, Args: p.Args} }
	var routes []courier.Route
	for _, group := range []bool{false, true} {
		t := script.NewKeepalived(script.KeepalivedOptions{
			Master: program(k.Master), Backup: program(k.Backup), Fault: program(k.Fault), Stop: program(k.Stop), Any: program(k.Notify),
			Group: group, Name: k.Name,
		}, script.Options{Timeout: k.Timeout, User: user, Detached: env.Detached(k.Timeout)})
		fits := func(e notify.Event) bool {
			if k.As != "" {
				return group == (k.As == "group")
			}
			return group == (len(e.Instances) > 1)
		}
		routes = append(routes, courier.Route{Target: t, Policy: notify.ToScripts, Wants: allOf(fits, t.Wants), PerGroup: scriptsAtOnce})
	}
	return routes, nil
}

// fifoRoutes creates a FIFO. If that fails, the next event retries it.
func fifoRoutes(env *startup.Env, f *config.NotifyFIFO) ([]courier.Route, error) {
	t := fifo.New(f.Path, fifo.Format(f.Format))
	err := t.Make()
	if err == nil {
		err = chown(f.Path, f.User)
	}
	if err != nil {
		env.Log.Warn("the notification FIFO can't be used", "error", err)
	}
	if err := superviseReader(env, f); err != nil {
		return nil, err
	}
	env.OnStop("fifo "+f.Path, t.Close)
	return []courier.Route{{Target: t, Policy: notify.ToReaders, Wants: t.Wants}}, nil
}

func mailRoutes(env *startup.Env, m *config.NotifyMail) ([]courier.Route, error) {
	ca, err := certs.Authority(m.CAFile, m.CA)
	if err != nil {
		return nil, err
	}
	var routes []courier.Route
	for _, to := range m.To {
		t, err := mail.New(mail.Options{
			Server: m.Server, Encryption: mail.Encryption(m.TLS), CA: ca, ServerName: m.ServerName,
			From: strings.ReplaceAll(m.From, "{node}", cmp.Or(env.Node, "node")), To: to,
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
	if o.CA, err = certs.Authority(h.CAFile, h.CA); err != nil {
		return nil, err
	}
	t, err := webhook.New(o)
	return []courier.Route{{Target: t, Policy: notify.ToServers(h.RetryFor)}}, err
}
