# Debian 12 with GCC 16, CMake 4.4 and the packages of the demo and the quick test tier, for amd64 and arm64.
FROM debian:12
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY install_toolchain.sh prepare.sh /tmp/
RUN sh /tmp/install_toolchain.sh
RUN . /tmp/prepare.sh && install_packages "$test_packages ca-certificates clang-format gdb git procps"
