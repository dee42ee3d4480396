# For a tag such as v0.10.0: builds the Debian packages and the image, and attaches them to a draft release.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: |
          version=$(sed -n 's/^project(kommander VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but must be v$version. Change the tag or CMakeLists.txt."
            exit 1
          fi
          echo "VERSION=$version" >>"$GITHUB_ENV"
      - name: Build the image
        run: |
          mkdir dist
          docker build -f examples/server/deploy/Containerfile --target build -t kommander-build .
          docker build -f examples/server/deploy/Containerfile -t "kommander:$VERSION" .
          docker run --rm "kommander:$VERSION" --version | grep -F "$VERSION"
          docker save -o "dist/kommander-image_${VERSION}_amd64.tar" "kommander:$VERSION"
          gzip dist/*.tar
      - name: Build the packages from the same binaries
        run: |
          docker run --rm -v "$PWD/dist:/dist" -w /source/build/release kommander-build \
            sh -c 'cmake --build . --target kommander kommander_kv kommander_testing && cpack && cp packages/*.deb /dist'
      - name: Install the packages on a fresh system
        run: |
          docker run --rm -v "$PWD/dist:/dist:ro" -e DEBIAN_FRONTEND=noninteractive debian:12 \
            sh -c 'apt-get -q update && apt-get -q -y install /dist/*.deb && kommander-server --version'
      - run: sha256sum -- *.deb *.tar.gz >SHA256SUMS
        working-directory: dist
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist

  # The only job with write access. It runs no code from the checkout.
  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" ./* --draft --verify-tag --title "Kommander for CAF ${GITHUB_REF_NAME#v}" \
            --notes "For Debian 12 on amd64. These programs use CAF 0.17, and cannot talk to nodes built with CAF 1.x."
