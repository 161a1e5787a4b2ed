#!/bin/sh
# Makes the disks of the lab with systemd, once: a Debian 12 in "base", and a layer on top of it for
# each kind that is named as an argument (default: all but storage, apparmor and upgrades). A folder
# gets its name only when it is whole, so an interrupted run leaves nothing that the next one trusts.
set -eu
umask 022
. "$(dirname "$0")/setup-common.sh"

folder=$cache/systemd-lab
[ $# -gt 0 ] || set -- mariadb mysql postgresql firewalls ansible ansible-2.19 keepalived patroni prometheus updates
case " $* " in *" upgrades "*) set -- mariadb postgresql "$@" ;; esac # they lie below its layers

if [ -n "${SOLEVIP_DEBIAN_MIRROR:-}" ]; then
	listed_mirror() { echo "$SOLEVIP_DEBIAN_MIRROR"; }
fi

make_base() {
	new=$folder/unpacked
	bootstrap "$new" bookworm \
		systemd,systemd-sysv,systemd-container,dbus,openssh-server,ifupdown,iproute2,iputils-ping,procps,nftables,logrotate,curl,less,sudo
	echo 'APT::Install-Recommends "false";' >"$new/etc/apt/apt.conf.d/lab" # the machines can't reach a mirror
	# Root may log in from each machine to each. The lab's network has no way in or out.
	quietly chroot "$new" sh -ec 'apt-get clean; : >/etc/machine-id; rm -f /var/lib/dbus/machine-id
		rm -rf ~root/.ssh; mkdir -m 700 ~root/.ssh; cd ~root/.ssh; ssh-keygen -q -t ed25519 -N "" -f id_ed25519; cp id_ed25519.pub authorized_keys
		echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts'
	mv -T "$new" "$folder/base"
}

# record NAME SCRIPT ARGUMENT... runs a script in the root of the base, and keeps what it changes as a
# layer. $below names a layer in between. A finished layer never changes, because labs may run on it.
record() {
	layer=$folder/$1 script=$2
	shift 2
	[ ! -d "$layer" ] || return 0
	echo "setup: installing into $layer: $*"
	discard "$layer.new"
	mkdir -p "$layer.new/upper" "$layer.new/work" "$layer.new/root"
	quietly env LC_ALL=C.UTF-8 later="${later:-}" lower="${below:+$folder/$below:}$folder/base" \
		timeout --foreground 1200 unshare --mount --pid --fork --kill-child sh -ec '
		mount -t overlay overlay -o "lowerdir=$lower,upperdir=$0/upper,workdir=$0/work" "$0/root"
		cd "$0/root"
		mount -t proc proc proc
		printf "#!/bin/sh\nexit 101\n" >usr/sbin/policy-rc.d
		chmod +x usr/sbin/policy-rc.d
		'"$script"'
		rm usr/sbin/policy-rc.d' "$layer.new" "$@"
	mv -T "$layer.new/upper" "$layer"
	discard "$layer.new"
}

# make_layer NAME PACKAGE... keeps what the packages add. Their .debs stay in apt's cache, so that a
# machine can reinstall them. So do those of $later, which are not installed.
make_layer() {
	name=$1
	shift
	record "$name" '
		chroot . apt-get update
		chroot . apt-get install -y -o Dpkg::Options::=--force-unsafe-io "$@"
		for package in $later; do chroot . apt-get install -y --download-only "$package"; done' "$@"
}

# newer_debian begins a layer's script. It defines "get", an apt-get for the releases in $suites that
# downloads into /debs. The host's apt does that, so the machines' sources stay as they are.
newer_debian='
	for suite in $suites; do
		sed "s/bookworm/$suite/; s|^deb |&[signed-by=$PWD/usr/share/keyrings/debian-archive-keyring.gpg] |" etc/apt/sources.list
	done >"$0/sources.list"
	mkdir -p "$0/lists/partial" debs/partial
	get() {
		apt-get -o Dir::Etc::sourcelist="$0/sources.list" -o Dir::Etc::sourceparts=- -o Dir::State::lists="$0/lists" \
			-o Dir::State::status="$0/root/var/lib/dpkg/status" -o Dir::State::extended_states="$0/states" -o Dir::Cache="$0" \
			-o Dir::Cache::archives="$0/root/debs" -o Acquire::Languages=none -o APT::Sandbox::User=root "$@"
	}
	get update'

# make_upgrade NAME PACKAGE... leaves Debian 13's packages in /debs, with all that they need on top of
# $below. A machine installs them during a test.
make_upgrade() {
	name=$1
	shift
	record "$name" "suites=trixie $newer_debian"'
		get install -y --download-only --no-install-recommends "$@"' "$@"
}

# make_mysql takes the server from Debian unstable, whose packaging Ubuntu shares; no Debian release has
# one. It comes with the systemd of Debian 13. The package chooses another port if 3306 is in use, so it
# is installed in an empty network.
make_mysql() {
	record mysql "suites='trixie sid' $newer_debian"'
		add() {
			rm -f debs/*.deb
			get install -y --download-only --no-install-recommends "$@"
			unshare --net chroot . sh -ec "ip link set lo up
				apt-get install -y -o Dpkg::Options::=--force-unsafe-io -o Dpkg::Options::=--force-confold /debs/*.deb"
		}
		add -t trixie systemd systemd-sysv
		add "$@" libglib2.0-0t64 libluajit-5.1-2 libpq5
		mv debs/mysql-server*.deb var/cache/apt/archives
		# These are only unpacked, because the package of their client library conflicts with the server.
		(cd "$0" && get download sysbench mydumper libmariadb3)
		for package in "$0"/*.deb; do dpkg-deb -x "$package" .; done
		chroot . sh -ec "sysbench --version; mydumper --version"
		rm -r debs var/lib/mysql/auto.cnf # each machine makes a UUID of its own' mysql-server
}

# make_new_ansible unpacks Debian 13's ansible-core and template engine into /opt. They run on the
# Python and the other libraries of the layer "ansible", and come before its programs on the PATH.
make_new_ansible() {
	record ansible-2.19 "suites=trixie $newer_debian"'
		(cd "$0" && get download "$@")
		for package in "$0"/*.deb; do dpkg-deb -x "$package" opt/ansible; done
		cat >usr/local/bin/ansible-playbook <<-"END"
			#!/bin/sh
			PYTHONPATH=/opt/ansible/usr/lib/python3/dist-packages exec /opt/ansible/usr/bin/ansible-playbook "$@"
		END
		chmod +x usr/local/bin/ansible-playbook
		chroot . python3 -m compileall -q /opt/ansible/usr/lib/python3 # as an installation does
		rm -r debs' ansible-core python3-jinja2 python3-markupsafe
}

# make_apparmor adds what a virtual machine needs to enforce the profile of MySQL's package. The
# hundred other profiles go, because an emulated processor would compile them all.
make_apparmor() {
	record apparmor "suites=trixie $newer_debian"'
		get install -y --download-only --no-install-recommends -t trixie "$@"
		chroot . sh -ec "apt-get install -y -o Dpkg::Options::=--force-unsafe-io /debs/*.deb"
		find etc/apparmor.d -maxdepth 1 -type f ! -name usr.sbin.mysqld -delete
		rm -r debs var/lib/mysql/*.pem # each machine makes keys of its own' udev kmod apparmor
}

need_root "the lab with systemd"
[ "$(system)" = debian ] || [ -n "${SOLEVIP_DEBIAN_MIRROR:-}" ] || [ -d "$folder/base" ] ||
	fail "this system is not Debian; set SOLEVIP_DEBIAN_MIRROR to the URL of a Debian mirror"
mkdir -p "$folder"
exec 8>"$folder/lock"
flock -w 3600 8 || fail "another run still has $folder/lock after an hour"
[ -d "$folder/base" ] || make_base
mkdir -p "$folder/none"
for kind; do
	case $kind in
	none) ;;
	mariadb)
		make_layer mariadb mariadb-server mariadb-backup
		(below=mariadb && make_layer mariadb-tools mariadb-server mariadb-backup sysbench mydumper) # the server must match the new lists
		;;
	mysql) make_mysql ;;
	postgresql) make_layer postgresql postgresql ;;
	upgrades)
		(below=mariadb-tools:$folder/mariadb && make_upgrade mariadb-11.8 mariadb-server mariadb-backup)
		(below=postgresql && make_upgrade postgresql-17 postgresql-17)
		;;
	storage) make_layer storage udev kmod nfs-kernel-server redis-server ;; # for setup-machines.sh
	apparmor) make_mysql; (below=mysql && make_apparmor) ;; # for setup-machines.sh
	firewalls) (later="firewalld ufw iptables-persistent" && make_layer firewalls iptables python3-firewall) ;; # they exclude each other
	ansible) make_layer ansible ansible-core ;;
	ansible-2.19)
		make_layer ansible ansible-core
		(below=ansible && make_new_ansible)
		;;
	keepalived) make_layer keepalived keepalived ;;
	patroni) (later=etcd-server && make_layer patroni patroni python3-etcd vip-manager) ;; # only one machine runs etcd
	prometheus) (later=prometheus && make_layer prometheus) ;; # only one machine runs it
	updates) make_layer updates unattended-upgrades needrestart dnf rpm createrepo-c apt-utils ;;
	*) fail "there is no kind $kind; the end of $0 lists them" ;;
	esac
done
