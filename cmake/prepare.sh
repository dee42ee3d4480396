# What examples/run.sh and tests/run.sh share: the Debian packages, configuring and building. To be sourced by a POSIX
# shell with `root` set to the top of the checkout.

# What the library needs on top of a minimal Debian 12 with GCC 16 and CMake 4.4. ccache, mold and mimalloc are optional,
# but installing them later would change the build commands, and rebuild everything.
library_packages="ninja-build libcaf-dev librocksdb-dev libsqlite3-dev libspdlog-dev libxxhash-dev libssl-dev libboost-dev nlohmann-json3-dev ccache mold libmimalloc-dev"

# The development build uses Clang, which compiles this code much faster than GCC.
demo_packages="$library_packages clang-22 curl"

# With the server, kommanderctl and their Debian packages.
build_packages="$library_packages curl make pkgconf libcli11-dev libcpp-httplib-dev libsystemd0 dpkg-dev file xz-utils"

# With the tests. tests/tiers.cmake adds the large packages that only a few suites need.
test_packages="$build_packages clang-22 libnghttp2-dev openssl iproute2 e2fsprogs jq"

# Only sanitizer builds and the fuzzers need these. llvm-22 symbolizes their reports.
sanitizer_packages="libclang-rt-22-dev llvm-22"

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

# install_packages ["<package>..."]: installs those that are missing, by default of $build_packages.
install_packages() {
  packages=${1-$build_packages}
  case $packages in *[a-z]*) ;; *) return 0 ;; esac
  if ! command -v dpkg-query >/dev/null 2>&1; then
    say "This is not Debian. Make sure that the equivalents of these packages are installed: $packages"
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
  if ! apt-cache show clang-22 2>/dev/null | grep -q '^Version:'; then # `configure` then takes the default compiler
    missing=$(say "$missing" | sed 's/ clang-22//')
  fi
  # shellcheck disable=SC2086  # a list of words
  $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y install --no-install-recommends $missing \
    || die "apt-get could not install$missing; the lines above say why."
  # Debian 12 ships promtool only with the Prometheus server, and starts that. An earlier installation is left alone.
  case "$missing " in *" prometheus "*)
    $as_root /usr/sbin/update-rc.d prometheus disable || say "Could not disable the service prometheus, which the tests do not need."
    $as_root /usr/sbin/service prometheus stop || say "Could not stop the service prometheus, which the tests do not need."
  esac
}

# True if CAF_ROOT names an installation of CAF 1.x.
has_caf1() {
  [ -n "${CAF_ROOT:-}" ] && grep -qs '^#define CAF_VERSION_MAJOR 1$' "$CAF_ROOT/include/caf/detail/build_config.hpp"
}

# require_version <program> <version> <minimum>
require_version() {
  [ "$(printf '%s\n' "$2" "$3" | sort -V | head -n 1)" != "$3" ] || return 0
  found="has version $2"
  [ -n "$2" ] || found="is not installed"
  die "$1 $found, but Kommander needs $3 or newer. \"Toolchain\" in docs/reference/installing.md shows how to install it."
}

# Debian's own GCC and CMake are too old, so `install_packages` cannot provide them.
require_toolchain() {
  require_version g++ "$(g++ -dumpfullversion 2>/dev/null)" 16
  require_version cmake "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')" 4.4
}

# Prints a command that runs Clang 22 with the libstdc++ of g++. Clang takes the system's, even if g++ is a newer one that
# is installed elsewhere. The command is a script, because the tests that compile programs take no flags from the build.
clang_with_current_library() {
  gcc_directory=$(cd "$(dirname "$(g++ -print-libgcc-file-name)")" && pwd -P)
  clang_directory=$(clang++-22 -v 2>&1 | sed -n 's/^Selected GCC installation: //p')
  if [ "$(cd "$clang_directory" && pwd -P)" = "$gcc_directory" ]; then
    say clang++-22
    return
  fi
  wrapper=$root/build/clang++
  # ccache sees only the script, so the script must change with the compiler, and only then.
  script="#!/bin/sh
# $(clang++-22 --version | head -n 1)
exec clang++-22 '--gcc-install-dir=$gcc_directory' \"\$@\""
  [ "$(cat "$wrapper" 2>/dev/null)" = "$script" ] || say "$script" >"$wrapper"
  chmod +x "$wrapper"
  say "$wrapper"
}

# configure <preset> [<option>...]: configures build/<preset> with the system CAF, quietly unless it fails. <preset>-caf1
# uses the CAF in CAF_ROOT. KOMMANDER_WERROR=ON or OFF in the environment sets that option, and the build directory keeps it.
configure() {
  require_toolchain
  mkdir -p "$root/build/$1"
  log="$root/build/$1/configure.log"
  say "Configuring build/$1"
  case $1 in
    *-caf1) has_caf1 || die "CAF_ROOT is \"${CAF_ROOT:-}\", but must be the directory with include/ and lib/ of CAF 1.x." ;;
    *) ! has_caf1 || unset CAF_ROOT ;;
  esac
  compiler=
  if [ "${1%-caf1}" = dev ] && ! command -v clang++-22 >/dev/null 2>&1; then
    compiler=${CXX:-c++}
    say "clang++-22 is not installed, so this build uses $compiler."
  else
    case ${1%-caf1} in dev | sanitize | races | fuzz) compiler=$(clang_with_current_library) ;; esac
  fi
  is_configured=yes
  (cd "$root" && preset=$1 && shift && cmake --preset "${preset%-caf1}" -B "build/$preset" \
    ${compiler:+"-DCMAKE_CXX_COMPILER=$compiler"} ${KOMMANDER_WERROR:+"-DKOMMANDER_WERROR=$KOMMANDER_WERROR"} "$@") >"$log" 2>&1 \
    || is_configured=
  # When the compiler has changed, CMake finishes with the previous one, which may be too old. It then deletes its cache,
  # and with it the other settings of the preset.
  if grep -q 'require your cache to be deleted' "$log"; then
    configure "$@"
  elif [ -z "$is_configured" ]; then
    tail -n 40 "$log" >&2
    die "Configuring failed; the whole output is in build/$1/configure.log."
  fi
}

# build <preset> <target>...: shows Ninja's progress. Runs one job per CPU, because with Ninja's extra job the compilers
# evict each other's caches. Huge pages for malloc save the compilers a few percent.
build() {
  preset=$1
  shift
  say "Building in build/$preset"
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1 \
    cmake --build "$root/build/$preset" --parallel "${CMAKE_BUILD_PARALLEL_LEVEL:-$(nproc)}" --target "$@" \
    || die "The build failed; the lines above say where."
}
