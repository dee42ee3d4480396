name: Toolchain
description: Makes GCC 16 and CMake 4.4 the defaults.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - shell: bash
      run: $(command -v sudo) env "PATH=$PATH" sh cmake/install_toolchain.sh
