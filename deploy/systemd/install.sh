#!/bin/sh
# Installs the user, the command and the units of TernMQ, and starts nothing (docs/operations/install.md). As root:
#
#     npm install --prefix /opt/ternmq --ignore-scripts ./ternmq-VERSION.tgz
#     sh /opt/ternmq/node_modules/ternmq/deploy/systemd/install.sh [FOLDER]
#
# FOLDER has broker.conf and other files for /etc/ternmq, which replace those of the same name. Without it, existing
# settings stay. Run both commands again for an upgrade.
set -eu
umask 022
recipe=/opt/ternmq/node_modules/ternmq/deploy/systemd
fail() { echo "$1" >&2; exit 2; }

[ $# -le 1 ] || fail 'Usage: sh install.sh [FOLDER]'
[ $# = 0 ] || [ -f "$1/broker.conf" ] || fail "$1 has no broker.conf: name the folder with your settings"
[ $# = 0 ] || [ ! "$1" -ef /etc/ternmq ] || set --
[ "$(id -u)" = 0 ] || fail 'Run this script as root'
[ -d $recipe ] || fail 'The units need the package in /opt/ternmq: run npm install --prefix /opt/ternmq first'
PATH=/usr/local/bin:/usr/bin:/bin command -v node > /dev/null ||
  fail 'The service needs Node.js in /usr/bin or /usr/local/bin: install it there'

# npm follows the umask of root
chmod -R a+rX /opt/ternmq
ln -sf /opt/ternmq/node_modules/.bin/ternmq /usr/local/bin/
install -D -m 644 $recipe/sysusers.conf /etc/sysusers.d/ternmq.conf
systemd-sysusers /etc/sysusers.d/ternmq.conf
install -d -o ternmq -g ternmq -m 700 /var/lib/ternmq /var/backups/ternmq

[ -d /etc/ternmq ] || install -d -g ternmq -m 750 /etc/ternmq
if [ $# = 1 ]; then
  (cd "$1" && find -L . -type f) | while read -r file; do install -D -o ternmq -m 600 "$1/$file" "/etc/ternmq/$file"; done
elif [ ! -e /etc/ternmq/broker.conf ]; then
  install -g ternmq -m 640 $recipe/broker.conf /etc/ternmq/
fi

install -m 644 $recipe/*.service $recipe/*.timer /etc/systemd/system/
systemctl daemon-reload
echo 'Installed, with the settings in /etc/ternmq/broker.conf. Start the broker with: systemctl enable --now ternmq'
