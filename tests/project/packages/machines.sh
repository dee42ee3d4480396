# Machines for tests: each has a network and a host name of its own, and an overlay on the files of this machine. To be
# sourced by a POSIX shell that is the first process of a process namespace, with root's permissions.
set -eu
packages=$1
checkout=$2

# skip <reason>: ends the script. Its test counts as skipped, as with tests/support/skip.hpp.
skip() {
  echo "SKIPPED: $1"
  exit 0
}

work=$(mktemp -d)
mount -t tmpfs machines "$work" 2>/dev/null || skip "no right to mount"
ip link set lo up

# make_root <name> [<upper layer>]: the files of this machine, with changes of their own.
make_root() {
  mkdir -p "$work/$1/new" "$work/$1/work" "$work/$1/root"
  mount -t overlay "$1" -o "lowerdir=${2:+$work/$2/new:}/,upperdir=$work/$1/new,workdir=$work/$1/work" "$work/$1/root" \
    2>/dev/null || skip "no right to mount an overlay"
  mount --rbind /dev "$work/$1/root/dev"
  mount -t proc proc "$work/$1/root/proc"
  mount -t tmpfs run "$work/$1/root/run"
  mkdir "$work/$1/root/run/systemd" "$work/$1/root/run/systemd/system"
}

# Installs the packages on "installed", which is the lower layer of the other machines. A small program stands for
# systemctl, because no systemd runs here.
install_packages() {
  make_root installed
  cp "$packages"/kommander*.deb "$work/installed/root/tmp"
  install -m 755 "$checkout/tests/project/packages/systemctl" "$work/installed/root/usr/bin/systemctl"
  rm -f "$work/installed/root/var/lib/man-db/auto-update" # otherwise dpkg indexes all manuals of this machine
  rm -f "$work/installed/root/usr/sbin/policy-rc.d"       # in a container, it keeps packages from stopping services
  chroot "$work/installed/root" sh -c 'dpkg --force-unsafe-io --install /tmp/kommander*.deb'
}

# boot <number>: starts the machine n<number> with the address 10.0.0.<number>.
boot() {
  ip link show switch >/dev/null 2>&1 || ip link add switch type bridge || skip "no right to make a bridge"
  ip link set switch up
  make_root "n$1" installed
  unshare --net --uts sleep infinity &
  echo $! >"$work/n$1/pid"
  until [ "$(readlink "/proc/$!/ns/net")" != "$(readlink /proc/self/ns/net)" ]; do :; done
  ip link add "port$1" type veth peer name eth0 netns $! || skip "no right to make network devices"
  ip link set "port$1" master switch up
  on "$1" "hostname n$1; ip link set lo up; ip link set eth0 up; ip address add 10.0.0.$1/24 dev eth0"
}

# on <number> <commands>: runs bash commands on a machine, in root's directory.
on() {
  nsenter --target "$(cat "$work/n$1/pid")" --net --uts chroot "$work/n$1/root" bash -euc "cd /root; $2"
}

# block <name> <page or directory of pages>: prints the code block that begins with ```<language> <name>.
block() {
  find "$checkout/$2" -name '*.md' -exec awk -v name="$1" '/^```/ { on = !on && $2 == name; next } on' {} + | grep . \
    || { echo "$2 has no block \"$1\"" >&2; exit 1; }
}
