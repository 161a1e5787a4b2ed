package mysqlbase

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/locate"
)

// keyOption matches the options that name a file with a key or a certificate.
var keyOption = regexp.MustCompile(`^(file_key_management_file(name|key)|keyring_\w*file_data|ssl_(ca|cert|key|crl))$`)

// KeepKeys copies the files that such options name to the new data, if they are in the data directory.
// No base backup has them, and the server would not start without them.
func KeepKeys(swap local.Exchange, options map[string]string) error {
	for option, value := range options {
		path, isFile := strings.CutPrefix(value, "FILE:") // otherwise a filekey is the password itself
		if path == "" || !keyOption.MatchString(option) || strings.HasSuffix(option, "filekey") && !isFile {
			continue
		}
		if err := swap.Keep(path); err != nil {
			return fmt.Errorf("keep the file of %s: %w", option, err)
		}
	}
	return nil
}

// Settings returns the server's variables, or its options if it is down. They may be incomplete.
func (rb *Rebuilder) Settings(ctx context.Context) map[string]string {
	ctx, cancel := Soon(ctx, 10*time.Second)
	defer cancel()
	set, err := rb.variables(ctx)
	if err != nil && rb.host.o.Control == "" {
		if as, err := confine.To(rb.host.o.Data).Runner(); err == nil {
			set, _ = locate.Options(as, rb.host.kind.Sections, nil)
		}
	}
	if err != nil {
		rb.addKeyrings(set)
	} else { // MySQL's keyring component has no variables
		rows, _ := rb.host.rows(ctx, `SELECT status_value AS path FROM performance_schema.keyring_component_status
			WHERE status_key = 'Data_file'`)
		for _, row := range rows {
			set["keyring_component_file_data"] = row["path"]
		}
	}
	return set
}

// addKeyrings adds the files that the configuration of MySQL's keyring component names. It lies beside
// the plugins, whose directory is rarely among the options, or in the data directory.
func (rb *Rebuilder) addKeyrings(set map[string]string) {
	data := rb.host.o.Data
	for i, dir := range []string{data, cmp.Or(set["plugin_dir"], data), "/usr/lib/mysql/plugin", "/usr/lib64/mysql/plugin"} {
		if file, err := local.OwnerOf(data).Open(filepath.Join(dir, "component_keyring_file.cnf")); err == nil {
			var config struct {
				Path string `json:"path"`
			}
			_ = json.NewDecoder(io.LimitReader(file, 1<<16)).Decode(&config) // the server would refuse it, too
			file.Close()
			set[fmt.Sprintf("keyring_%d_file_data", i)] = config.Path
		}
	}
}

// Unopened is the error of a program that could not open a complete base backup.
type Unopened struct{ Err error }

func (u Unopened) Error() string { return u.Err.Error() }
func (u Unopened) Unwrap() error { return u.Err }

// NameKeys adds a possible remedy to an [Unopened] backup from a server that has encryption keys.
func NameKeys(err error, encrypted bool, needed string) error {
	if _, is := errors.AsType[Unopened](err); !is || !encrypted {
		return err
	}
	return fmt.Errorf("%w; the primary uses encryption, so this server may need %s", err, needed)
}
