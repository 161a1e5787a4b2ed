package mysql

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
)

// renewBefore is short, because clients that verify a generated certificate need the new one.
const renewBefore = 10 * time.Minute

// fixTLS gives a replica the TLS settings for its source's certificate. The server keeps the relay
// log if the applier runs meanwhile. It leaves the receiver stopped if it changes them.
func (r *replication) fixTLS(ctx context.Context, c session, f facts) error {
	options, err := r.host.RenewTrust(f.replica, "SOURCE")
	if options == "" {
		return err
	}
	return c.DoUninterrupted(ctx, "START REPLICA SQL_THREAD FOR CHANNEL ''", "STOP REPLICA IO_THREAD FOR CHANNEL ''",
		"CHANGE REPLICATION SOURCE TO "+options+" FOR CHANNEL ''")
}

// fixConnectedTLS first logs in at the source, so as not to give up a working connection in vain. A
// standby keeps its place.
func (r *replication) fixConnectedTLS(ctx context.Context, c session, f facts) error {
	options, err := r.host.RenewTrust(f.replica, "SOURCE")
	if options == "" || f.replica["replica_io_running"] != "Yes" || f.replica["seconds_behind_source"] != "0" {
		return err
	}
	there, err := r.db.remote(ctx, c, dbstate.Peer{Node: "the primary", Address: f.source()})
	if err != nil {
		return err
	}
	there.Close()
	ctx, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), 10*time.Second) // the result must be noted
	defer cancel()
	return r.host.Reconnect(f.incarnation(), func() (string, error) {
		err := errors.Join(r.fixTLS(ctx, c, f), c.DoUninterrupted(ctx, "START REPLICA IO_THREAD FOR CHANNEL ''"))
		if err != nil {
			return "", err
		}
		after, err := r.db.facts(ctx, c)
		if err != nil || !after.keepsRelayLogOf(f) {
			return "", err
		}
		return after.incarnation(), nil
	})
}

// keepsRelayLogOf reports whether there was only one change since some facts, with the applier running.
func (f facts) keepsRelayLogOf(before facts) bool {
	const changes, resets = "com_change_replication_source", "com_reset"
	n, err := strconv.Atoi(before.counts[changes])
	return err == nil && f.counts[changes] == strconv.Itoa(n+1) && f.counts[resets] == before.counts[resets] &&
		f.process == before.process && f.replica["replica_sql_running"] == "Yes"
}

// needsCertificate reports whether the server has none, or a generated one at the end of its ten years.
// A new certificate replaces ssl_ca too, so an operator's CA for clients forbids it.
func (db connections) needsCertificate(f facts) bool {
	path, known := f.set["ssl_cert"]
	if !known || !db.host.Trust.Wanted() {
		return false
	}
	if path == "" {
		return f.set["ssl_ca"] == ""
	}
	data := logincheck.DataDir(db.o.Data)
	file := data.Read(path)
	if len(file.Certificates) == 0 {
		return false
	}
	c, err := x509.ParseCertificate(file.Certificates[0])
	return err == nil && strings.HasSuffix(c.Issuer.CommonName, generatedCA) &&
		strings.HasSuffix(c.Subject.CommonName, "_Auto_Generated_Server_Certificate") &&
		time.Until(c.NotAfter) < renewBefore &&
		(f.set["ssl_ca"] == "" || data.Read(f.set["ssl_ca"]).Maker == logincheck.MySQL)
}

func (db connections) certificateProblems(f facts) []dbstate.Problem {
	if !db.needsCertificate(f) {
		return nil
	}
	const text = "the server has no certificate, or its generated one expires; solevip creates one for replication"
	return []dbstate.Problem{{Code: problem.BeingFixed, Fixable: true, Text: text}}
}

// fixCertificate leaves the generated files as they are. It takes over their key, so members that
// had one certificate get one again. The server refuses a certificate that its ssl_ca doesn't verify.
func (db connections) fixCertificate(ctx context.Context, c session, f facts) error {
	if !db.needsCertificate(f) {
		return nil
	}
	data, owner := logincheck.DataDir(db.o.Data), confine.To(db.o.Data)
	var old servercert.Pair // without it there is a new key
	old.Cert, _ = owner.ReadFile(data.Read(f.set["ssl_cert"]).Path)
	old.Key, _ = owner.ReadFile(data.Read(f.set["ssl_key"]).Path)
	addresses, _ := db.host.Trust.Addresses()
	pair, err := old.Renew(addresses)
	if err != nil {
		pair, err = servercert.New(addresses)
	}
	if err == nil {
		err = errors.Join(owner.WriteFile(filepath.Join(db.o.Data, servercert.KeyName), pair.Key),
			owner.WriteFile(filepath.Join(db.o.Data, servercert.CertName), pair.Cert))
	}
	if err != nil {
		return fmt.Errorf("create the server's certificate: %w", err)
	}
	cert, key := mysqlbase.Quote(servercert.CertName), mysqlbase.Quote(servercert.KeyName)
	return c.DoUninterrupted(ctx, "SET PERSIST ssl_ca = "+cert+", ssl_cert = "+cert+", ssl_key = "+key, reloadTLS)
}

func (i *installer) certificateSteps(f facts) []database.Step {
	if !i.db.needsCertificate(f) {
		return nil
	}
	text := "create the certificate " + filepath.Join(i.o.Data, servercert.CertName) +
		", to encrypt replication; clients are offered TLS too"
	return i.step(text, func(c session, ctx context.Context) error { return i.db.fixCertificate(ctx, c, f) })
}
