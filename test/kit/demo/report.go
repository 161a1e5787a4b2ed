package demo

import (
	"context"
	"fmt"
	"strings"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
)

// introduce describes the cluster. The caller announces a simulated network, with its reason.
func (o Options) introduce() {
	p := printer{o.Out}
	if !o.Lab.Simulated() {
		p.paragraph("Real daemons and real packets, in private network namespaces on this machine.")
	}
	p.paragraph("Two servers, db1 and db2, share the VIP %s. A third machine, arb, only votes.", lab.VIP)
	device := "a simulated BMC, by IPMI"
	if o.Lab.Webhook || o.Lab.Simulated() {
		device = "a webhook"
	}
	if o.Lab.Protection == "fence" {
		p.paragraph("A server is fenced through %s: cutting its power kills all its processes.", device)
	}
}

// report says what solevip did about a fault, and fails if that was unsafe.
func (c *cluster) report(ctx context.Context, r lab.Result) error {
	if c.tracing {
		c.trace(r)
	}
	if r.Successor == "" {
		return fmt.Errorf("%s: no server answers for the VIP", r.Fault.Name)
	}
	s, err := c.AwaitStatus(ctx, r.Successor, func(api.Status) bool { return true })
	if err != nil {
		return err
	}
	c.out.detail("%s", outcome(r, s))
	switch {
	case r.TwoHolders > 0 && c.Protection != "vrrp":
		return fmt.Errorf("%s: two servers answered for the VIP for %v", r.Fault.Name, r.TwoHolders)
	case r.Successor != r.Holder && fenceMethod(r.Holder, s) != "" && (c.Powered(r.Holder) || c.Runs(r.Holder)):
		return fmt.Errorf("%s: %s was reported as fenced, but still runs", r.Fault.Name, r.Holder)
	}
	return nil
}

func outcome(r lab.Result, s api.Status) string {
	evidence, method := lab.GroupOf(s).Evidence, fenceMethod(r.Holder, s)
	switch {
	case r.Successor == r.Holder:
		return fmt.Sprintf("The VIP stayed on %s.", r.Holder)
	case method != "":
		return fmt.Sprintf("%s won the lease, fenced %s by %s, verified that it is off, and took the VIP.", r.Successor, r.Holder, method)
	case evidence == "released":
		return fmt.Sprintf("%s released the VIP, and %s took it. No fence was needed.", r.Holder, r.Successor)
	case evidence == "expired":
		return fmt.Sprintf("%s took the VIP after the lease of %s had expired.", r.Successor, r.Holder)
	}
	return fmt.Sprintf("%s took the VIP.", r.Successor)
}

// fenceMethod says how a node was fenced in the last takeover, or returns "" if it was not.
func fenceMethod(node string, s api.Status) string {
	for _, f := range s.Fences {
		if f.Target == node && f.Outcome == "off" && lab.GroupOf(s).Evidence == "power-off-verified" {
			kind, _, _ := strings.Cut(f.Method, " ") // the device's address follows
			return strings.Replace(kind, "ipmi", "IPMI", 1)
		}
	}
	return ""
}

func measurements(r lab.Result) string {
	holders := "never two holders"
	if r.TwoHolders > 0 {
		holders = "TWO HOLDERS for " + lab.Milliseconds(r.TwoHolders)
	}
	return fmt.Sprintf("%s without an answer from the VIP, %s", lab.Milliseconds(r.Outage.Length()), holders)
}
