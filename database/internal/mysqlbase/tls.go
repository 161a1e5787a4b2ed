package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/trust"
	"github.com/solevip/solevip/internal/problem"
)

// A receiver's errors.
const (
	ErrnoTLS     = "2026" // a failed handshake, or a certificate that it refuses
	ErrnoBlocked = "1129" // see [errHostBlocked]
)

// unblockHosts must not give a replica an errant transaction.
func (h *Host) unblockHosts(ctx context.Context) error {
	_, err := Once(ctx, h.Session, h.kind.UnblockHosts)
	return err
}

// reachVerified logs in at a member's server once that has shown its pinned certificate.
func (h *Host) reachVerified(ctx context.Context, peer dbstate.Peer, config *mysql.Config) (*Session, error) {
	config.AllowFallbackToPlaintext = h.Trust.Secure(h.kept.lifetime, config.TLS, peer.Address)
	there, err := h.reach(ctx, peer, config.Clone())
	if Is(err, errHostBlocked) && h.Trust.HasFailed(ctx, peer.Address) &&
		h.accounts.AskToUnblock(ctx, peer.Address) == nil {
		there, err = h.reach(ctx, peer, config.Clone())
	}
	if errors.Is(err, mysql.ErrNoTLS) {
		if err = h.Trust.ConfirmNoTLS(ctx, peer.Address); err == nil {
			config.AllowFallbackToPlaintext = true
			there, err = h.reach(ctx, peer, config)
		}
	}
	if err == nil {
		h.Trust.NoteLogin(peer.Address)
	}
	return there, err
}

// caPath is the file with which this server verifies a source. Each source has its own, because
// OpenSSL can't tell MySQL's generated CAs apart. The server reads it for each connection. It is in
// the data directory, where AppArmor and SELinux allow that.
func (h *Host) caPath(source netip.AddrPort) string {
	return filepath.Join(h.o.Data, "solevip-trust-"+h.Trust.NodeAt(source)+".pem")
}

func (h *Host) lacksCA(source netip.AddrPort, want trust.Receiver) bool {
	if want.CA == "" {
		return false
	}
	text, _ := confine.To(h.o.Data).ReadFile(h.caPath(source))
	return string(text) != want.CA
}

// writeCA brings that file up to date. It returns its path, or "" if the source can't be verified.
func (h *Host) writeCA(source netip.AddrPort, want trust.Receiver) (string, error) {
	if want.CA == "" {
		return "", nil
	}
	if h.lacksCA(source, want) {
		if err := confine.To(h.o.Data).WriteFile(h.caPath(source), []byte(want.CA)); err != nil {
			return "", fmt.Errorf("save the primary's certificate: %w", err)
		}
	}
	return h.caPath(source), nil
}

// receiverDiffers reports whether a replica's settings, in its status, are not the wanted ones. A
// connected replica keeps a stricter check until that fails.
func (h *Host) receiverDiffers(status map[string]string, want trust.Receiver) bool {
	encrypts, ca := column(status, "source_ssl_allowed") == "Yes", column(status, "source_ssl_ca_file")
	checksAddress := column(status, "source_ssl_verify_server_cert") == "Yes"
	isStricter := ca == h.caPath(Source(status)) && (want.CA == "" || checksAddress && !want.ChecksAddress)
	switch {
	case isStricter && cmp.Or(status["replica_io_running"], status["slave_io_running"]) == "Yes":
		return false
	case want.CA != "":
		return !encrypts || ca != h.caPath(Source(status)) || checksAddress != want.ChecksAddress
	case want.TLS:
		return !encrypts || ca != ""
	}
	return ca != "" || encrypts && status["last_io_errno"] == ErrnoTLS
}

// RenewTrust updates the file with which a replica verifies its source. If the replica also needs
// other settings, it returns them as options of the statement that changes the source.
func (h *Host) RenewTrust(status map[string]string, prefix string) (options string, err error) {
	want, known := h.Trust.Receiver(Source(status))
	if !known {
		return "", nil
	}
	ca, err := h.writeCA(Source(status), want)
	if err != nil || !h.receiverDiffers(status, want) {
		return "", err
	}
	return fmt.Sprintf("%[1]s_SSL = %[2]d, %[1]s_SSL_CA = %[3]s, %[1]s_SSL_VERIFY_SERVER_CERT = %[4]d",
		prefix, digit(want.TLS), Quote(ca), digit(want.ChecksAddress)), nil
}

func digit(on bool) int { return map[bool]int{true: 1}[on] }

// receiverTLS returns the files and the mode for a new source.
func (h *Host) receiverTLS(source netip.AddrPort) (t account.TLS, err error) {
	t = h.accounts.TLS()
	if want, known := h.Trust.Receiver(source); known {
		if t.CA, err = h.writeCA(source, want); want.ChecksAddress {
			t.Mode = account.VerifyFull
		}
	}
	return t, err
}

// TrustProblems say why a replica doesn't verify its source, if it is one. The daemon's checks also
// keep the members' certificates up to date.
func (h *Host) TrustProblems(status map[string]string) []dbstate.Problem {
	if h.Trust.Active() && len(h.Expected().Members) > 0 {
		h.Trust.Refresh(h.kept.lifetime, h.kept.start)
	}
	source := Source(status)
	if status["last_io_errno"] == ErrnoTLS && h.asksSource.CompareAndSwap(false, true) {
		h.kept.start(func() { // a fix then comes sooner than the next Follow
			defer h.asksSource.Store(false)
			h.Trust.NoteRefusal(h.kept.lifetime, source)
		})
	}
	node := h.Trust.NodeAt(source)
	if !h.Trust.Wanted() || node == "" {
		return nil
	}
	p := dbstate.Problem{Code: problem.ReplicationUnprotected, Warns: true}
	p.Text = "this replica can't verify " + node + ": "
	want, known := h.Trust.Receiver(source)
	switch {
	case !h.Trust.Active():
		p.Text += "without cluster.tls the members can't exchange their servers' certificates"
		p.Remedy = "set cluster.tls, or choose a mode in database.replication_tls"
	case !known && !h.Trust.WasSilent(node):
		p = dbstate.Problem{Code: problem.BeingFixed, Text: "solevip is fetching the certificate of " + node}
	case !known:
		p.Text += "that node hasn't reported its server's certificate yet"
		p.Remedy = "if this persists, let the members reach each other at cluster.copy_port"
	case h.receiverDiffers(status, want):
		p.Text = "this replica's TLS settings don't match the certificate of " + node +
			"; solevip reconnects it when it has no lag"
		p.Remedy = "wait until the replica is connected and has caught up"
		if column(status, "seconds_behind_source") == "0" || h.lacksCA(source, want) { // routine, as after an upgrade
			p = dbstate.Problem{Code: problem.BeingFixed, Text: p.Text, Fixable: true}
		}
	case h.lacksCA(source, want):
		p = dbstate.Problem{Code: problem.BeingFixed, Fixable: true}
		p.Text = "the certificate of " + node + " has changed; solevip gives this replica the new one"
	case want.Flaw == trust.NoFile:
		p.Text += "that server runs without a certificate file"
		p.Remedy = "follow the advice of solevip db status on " + node
	case want.Flaw == trust.NoIssuer:
		p.Text += "that server names no CA that verifies the certificate"
		p.Remedy = "on " + node + ", add the issuer to the file of ssl_ca, or install a valid server certificate"
	case want.Flaw == trust.OutOfDate:
		p.Text += "the certificate there has expired, or is not valid yet"
		p.Remedy = "renew that certificate"
	case want.Flaw == trust.NoAddress && h.kind.VerifiesOnlyByAddress:
		p.Text += "the certificate there lacks the member's address, so a server without TLS would be accepted"
		p.Remedy = "add IP:" + source.Addr().WithZone("").String() + " to that certificate's subjectAltName"
	default:
		return nil
	}
	return []dbstate.Problem{p}
}
