#!/bin/sh
# Installs the packages, checks what a fresh machine has, and purges them.
#   unshare … sh install.sh PACKAGES CHECKOUT
. "$(dirname "$0")/machines.sh"
install_packages

chroot "$work/installed/root" bash -eu <<'END'
unset KOMMANDER_CONFIG # as on a fresh machine
not() { # "!" alone never ends a shell
  ! "$@"
}
kommander-server --version
kommanderctl --version
# Other machines lack the runtime libraries of a compiler that no package has installed.
for library in $(ldd /usr/bin/kommander-server /usr/bin/kommanderctl | awk '$1 ~ /^lib(stdc\+\+|gcc_s)/ { print $3 }'); do
  file=$(realpath "$library")
  dpkg --search "$file" || dpkg --search "${file#/usr}"
done
zgrep -q 'data\\-dir' /usr/share/man/man8/kommander-server.8.gz
source /usr/share/bash-completion/completions/kommanderctl
COMP_WORDS=(kommanderctl stat) COMP_CWORD=1
_kommanderctl
[ "${COMPREPLY[*]}" = status ]
[ "$(stat -c %U:%a /var/lib/kommander)" = kommander:700 ]
[ "$(stat -c %G:%a /etc/kommander)" = kommander:2755 ]
not systemctl is-active kommander-server # the operator decides how the node begins

systemctl enable --now kommander-server
kommanderctl status
kommanderctl put users/ann Ann
[ "$(kommanderctl get users/ann)" = Ann ]
dpkg --purge kommander-server kommanderctl
not getent passwd kommander
not dpkg-statoverride --list /etc/kommander
END
left=$(cd "$work/installed/new" && find . -path '*kommander*' ! -type c ! -path './tmp/*' ! -path './var/lib/dpkg/*')
[ -z "$left" ] || { echo "The packages leave behind: $left"; exit 1; }
