# Prints facts about a node, one on each line: a name, and a value that may be empty.
echo "hostname $(uname -n)"
echo "architecture $(uname -m)"
if command -v apt-get >/dev/null; then echo "format .deb"; elif command -v dnf >/dev/null; then echo "format .rpm"; fi
echo "version $(solevip version -o json 2>/dev/null | tr -d '\n')"
echo "state $(ls -A /var/lib/solevip 2>/dev/null | grep -v lost+found | head -n 1)"
echo "units $(systemctl is-active solevip solevip-arbiter 2>/dev/null | tr '\n' ' ')"
echo "keepalived $(systemctl is-active keepalived 2>/dev/null)"
echo "addresses $(ip -oneline address 2>/dev/null | sed -E 's,.* inet6? ([^/ ]+).*,\1,' | tr '\n' ' ')"
