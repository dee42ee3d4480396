# What examples/run.sh and tests/run.sh share: the Debian packages, configuring and building. To be sourced by a POSIX
# shell with `root` set to the top of the checkout.

# Everything that the library, the tests and the examples need on top of a minimal Debian 12.
packages="g++ cmake ninja-build make pkgconf libcaf-dev librocksdb-dev libsqlite3-dev libspdlog-dev libxxhash-dev libssl-dev openssl libboost-dev libcli11-dev libcpp-httplib-dev nlohmann-json3-dev libmimalloc-dev libnghttp2-dev clang-format doxygen iproute2 e2fsprogs ccache mold libsystemd0 dpkg-dev lintian file xz-utils adduser curl jq"

# Only sanitizer builds and the fuzzers need these. llvm-19 symbolizes their reports.
clang_packages="clang-19 libclang-rt-19-dev llvm-19"

say() {
  printf '%s\n' "$*"
}

die() {
  printf '%s\n' "$*" >&2
  exit 1
}

is_installed() {
  [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# Installs missing packages, if there are any.
install_packages() {
  if ! command -v dpkg-query >/dev/null 2>&1; then
    say "This is not a Debian: whatever stands for these packages must be there: $packages"
    return
  fi
  missing=
  for package in $packages; do
    is_installed "$package" || missing="$missing $package"
  done
  [ -n "$missing" ] || return 0
  as_root=
  if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null 2>&1 || die "Missing packages, and neither root nor sudo. As root: apt-get install$missing"
    as_root=sudo
  fi
  say "Installing$missing"
  $as_root apt-get -q update || die "apt-get update failed; the lines above say why."
  # shellcheck disable=SC2086  # a list of words
  $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y install --no-install-recommends $missing \
    || die "apt-get could not install$missing; the lines above say why."
}

# True if CAF_ROOT names an installation of CAF 1.x.
has_caf1() {
  [ -n "${CAF_ROOT:-}" ] && grep -qs '^#define CAF_VERSION_MAJOR 1$' "$CAF_ROOT/include/caf/detail/build_config.hpp"
}

# configure <preset>: configures build/<preset> with the system CAF, quietly unless it fails. <preset>-caf1 uses the CAF
# in CAF_ROOT.
configure() {
  mkdir -p "$root/build/$1"
  log="$root/build/$1/configure.log"
  say "Configuring build/$1"
  case $1 in
    *-caf1) has_caf1 || die "CAF_ROOT is \"${CAF_ROOT:-}\", but must be the directory with include/ and lib/ of CAF 1.x." ;;
    *) ! has_caf1 || unset CAF_ROOT ;;
  esac
  if ! (cd "$root" && cmake --preset "${1%-caf1}" -B "build/$1") >"$log" 2>&1; then
    tail -n 40 "$log" >&2
    die "Configuring failed; the whole output is in build/$1/configure.log."
  fi
  # When the compiler has changed, CMake deletes its cache, and with it the other settings of the preset.
  ! grep -q 'require your cache to be deleted' "$log" || configure "$1"
}

# build <preset> <target>...: shows Ninja's progress. Runs one job per CPU, because with Ninja's extra job the compilers
# evict each other's caches.
build() {
  preset=$1
  shift
  say "Building in build/$preset"
  cmake --build "$root/build/$preset" --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}" --target "$@" \
    || die "The build failed; the lines above say where."
}
