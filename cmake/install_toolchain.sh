#!/bin/sh
# Makes GCC 16 and CMake 4.4 the defaults on a Debian that lacks them, such as a container. They come from conda-forge, and
# build against Debian's libraries. Needs root and micromamba.
#
# Writes to /opt/toolchain and /usr/local, and a configuration file for Clang 22.
# All programs then use GCC 16's runtime libraries.
set -eu

die() {
  printf '%s\n' "$*" >&2
  exit 1
}

[ $# -eq 0 ] || die "Unknown arguments: $*. This script takes none."
[ "$(id -u)" -eq 0 ] || die "This script writes to /opt and /usr/local. Run it as root."
command -v micromamba >/dev/null 2>&1 || die "micromamba is not in PATH. Install it, and run this script again."
machine=$(uname -m)
case $machine in
  x86_64) platform=linux-64 ;;
  aarch64) platform=linux-aarch64 ;;
  *) die "This machine is $machine, but must be x86_64 or aarch64. Install GCC 16 and CMake 4.4 in another way." ;;
esac
apt-get -q update || die "apt-get update failed; the lines above say why."
DEBIAN_FRONTEND=noninteractive apt-get -q -y install --no-install-recommends binutils ca-certificates libc6-dev \
  || die "apt-get could not install binutils, ca-certificates and libc6-dev; the lines above say why."

# create_environment <directory> <package>
create_environment() {
  # With --quiet, micromamba would also hide its errors.
  micromamba create --yes --root-prefix "$cache" --override-channels --channel conda-forge --prefix "$1" "$2" >"$cache/log" 2>&1 \
    && return
  tail -n 20 "$cache/log" >&2
  die "micromamba could not install $2 from conda-forge into $1; the lines above say why. Check the network, the proxy \
settings and the free disk space, and run this script again."
}

cache=$(mktemp -d)
trap 'rm -rf "$cache"' EXIT
gcc=/opt/toolchain/gcc
cmake=/opt/toolchain/cmake
create_environment "$gcc" "gxx_impl_$platform=16"
create_environment "$cmake" "cmake=4.4"

# CMake searches its own prefix, and must not find the libraries that came with it.
rm -rf "$cmake/include" "$cmake/lib/cmake" "$cmake/lib/pkgconfig"
ln -sf "$cmake/bin/cmake" "$cmake/bin/cpack" "$cmake/bin/ctest" /usr/local/bin

# This GCC has its own glibc, and its specs add a search path to every program. Debian's libraries need neither.
target=$machine-conda-linux-gnu
multiarch=$machine-linux-gnu
gcc_directory=$(dirname "$("$gcc/bin/$target-gcc" -print-libgcc-file-name)")
rm -rf "$gcc/$target/sysroot" "$gcc_directory/specs"

# wrap <name> <GCC's program>
wrap() {
  rm -f "/usr/local/bin/$1" # it may be a link to another compiler
  cat >"/usr/local/bin/$1" <<END
#!/bin/sh
exec $gcc/bin/$target-$2 --sysroot=/ -idirafter /usr/include/$multiarch -B/usr/lib/$multiarch "\$@"
END
  chmod 755 "/usr/local/bin/$1"
}
wrap cc gcc
wrap gcc gcc
wrap c++ g++
wrap g++ g++

cp --dereference --remove-destination "$gcc/lib/libstdc++.so.6" "$gcc/lib/libgcc_s.so.1" /usr/local/lib
ldconfig

mkdir -p /usr/lib/llvm-22/bin
echo "--gcc-install-dir=$gcc_directory" >/usr/lib/llvm-22/bin/clang++.cfg

echo "Installed GCC $(/usr/local/bin/g++ -dumpfullversion) and $(/usr/local/bin/cmake --version | head -n 1)."
