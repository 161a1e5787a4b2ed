#!/bin/sh
# Installs the database drivers of test/kit/apps. test/setup.sh gets PgBouncer and HAProxy.
set -eu
umask 022
. "$(dirname "$0")/setup-common.sh"

need_root "the client drivers"
finish_dpkg
missing=
for need in bin/javac=default-jdk-headless share/java/HikariCP.jar=libhikaricp-java \
	share/java/slf4j-nop.jar=libslf4j-java share/java/postgresql.jar=libpostgresql-jdbc-java \
	share/java/mariadb-java-client.jar=libmariadb-java \
	lib/python3/dist-packages/psycopg2=python3-psycopg2 lib/python3/dist-packages/pymysql=python3-pymysql \
	lib/python3/dist-packages/cryptography=python3-cryptography; do
	[ -e "/usr/${need%%=*}" ] || missing="$missing ${need#*=}"
done
[ -z "$missing" ] || apt_install $missing

# Debian's Node.js is older than the one that the drivers are tested with.
if ! node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null; then
	conda_install /var/cache/solevip/nodejs nodejs=26
	PATH=/var/cache/solevip/nodejs/bin:$PATH
fi
mkdir -p /var/cache/solevip
ln -sf "$(command -v node)" /var/cache/solevip/node

folder=/var/cache/solevip/clients
[ ! -d "$folder" ] || exit 0
lock "$folder"
[ ! -d "$folder" ] || exit 0
echo "setup: installing pg and mysql2 from npm into $folder" >&2
discard "$folder.new"
mkdir "$folder.new"
quietly npm install --prefix "$folder.new" --ignore-scripts --no-audit --no-fund pg@8.23.1 mysql2@3.27.0
mv -T "$folder.new" "$folder"
