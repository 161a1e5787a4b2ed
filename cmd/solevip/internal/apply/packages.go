package apply

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/host/input"
)

const maxPackageBytes = 256 << 20

// packageManagers has the scripts for each format. unpack also fails if install would, as for a downgrade.
var packageManagers = map[string]struct{ unpack, install string }{
	".deb": {
		unpack: `apt-get install -qq --no-remove --simulate "$package" >/dev/null
			dpkg-deb --extract "$package" "$scratch/root"`,
		// needrestart could restart the database.
		install: `DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
			apt-get install -qq --no-remove -o DPkg::Lock::Timeout=300 "$package"`,
	},
	".rpm": {
		unpack: `rpm --upgrade --test --nodeps --replacepkgs "$package"
			rpm --install --nodeps --noscripts --root "$scratch/root" "$package"`,
		install: `dnf install -y --disablerepo='*' "$package"`,
	},
}

// debianArchitectures translates the kernel's names, which an .rpm uses too.
var debianArchitectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64"}

type packageFile struct {
	name    string
	content []byte
}

func isPackage(path string) bool {
	_, known := packageManagers[filepath.Ext(path)]
	return known
}

func readPackages(paths []string) (all []packageFile, err error) {
	for _, path := range paths {
		if !isPackage(path) {
			return nil, cli.UsageError(hint.With(fmt.Errorf("%s is no .deb and no .rpm", path),
				"install a tarball on the nodes yourself, and leave out --package"))
		}
		content, err := input.Read(path, maxPackageBytes)
		if err != nil {
			return nil, err
		}
		all = append(all, packageFile{filepath.Base(path), content})
	}
	return all, nil
}

// choosePackage goes by the format, and among several by the architecture in the file's name.
func choosePackage(offered []packageFile, m machine) (packageFile, bool) {
	fitting := slices.DeleteFunc(slices.Clone(offered), func(p packageFile) bool {
		return filepath.Ext(p.name) != m.format
	})
	if len(fitting) > 1 {
		fitting = slices.DeleteFunc(fitting, func(p packageFile) bool {
			stem := strings.TrimSuffix(p.name, m.format)
			return !strings.HasSuffix(stem, "."+m.architecture) &&
				!strings.HasSuffix(stem, "_"+debianArchitectures[m.architecture])
		})
	}
	if len(fitting) != 1 {
		return packageFile{}, false
	}
	return fitting[0], true
}

// offer is a package that is unpacked in a node's scratch directory. It is zero without --package.
type offer struct {
	version string
	install string // the script
}

// unpackedProgram is the offer's program, in a script.
const unpackedProgram = `"$scratch/root/usr/sbin/solevip"`

func (n *node) unpack(ctx context.Context, offered []packageFile) error {
	if len(offered) == 0 {
		return nil
	}
	p, found := choosePackage(offered, n.machine)
	if !found {
		return hint.With(fmt.Errorf("%s needs exactly one %s package for %s", n.name, n.format, n.architecture),
			"name it with --package; a machine without apt or dnf needs the tarball")
	}
	manager, variable := packageManagers[n.format], `package="$scratch/solevip`+n.format+`"`+"\n"
	script := variable + `cat >"$package"` + "\n" + manager.unpack + "\n" + unpackedProgram + " version -o json"
	out, err := n.run(ctx, script, p.content...)
	if n.offer = (offer{parseVersion(out), variable + manager.install}); err == nil && n.offer.version == "" {
		err = fmt.Errorf("the program in the package prints no version on %s", n.name)
	}
	if err != nil {
		return fmt.Errorf("%s can't be installed: %w", p.name, err)
	}
	return nil
}

// install does nothing without a package, or if its version is installed.
func (n *node) install(ctx context.Context) (err error) {
	if v := n.offer.version; v != "" && v != n.installed {
		_, err = n.run(ctx, n.offer.install)
	}
	return err
}
