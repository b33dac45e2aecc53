name: Release

on:
  push:
    tags: ["**"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    defaults:
      run:
        shell: bash # sets pipefail
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26" # with its latest fixes, as in the Dockerfile
          check-latest: true
          cache: false
      - name: Compare the tag with the version
        run: |
          make build
          read -r _ _ version _ < <(./holdfast version)
          if [ "${GITHUB_REF_NAME#v}" != "$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but the version in conf/version.go is $version."
            exit 1
          fi
          echo "VERSION=$version" >>"$GITHUB_ENV"
      - name: Build the image
        run: |
          make image IMAGE="holdfast:$VERSION"
          mkdir -p dist
          docker save "holdfast:$VERSION" | gzip >"dist/holdfast-image_${VERSION}_amd64.tar.gz"
      - name: Build the packages, and the checksums of all files
        run: make packages
      - uses: actions/upload-artifact@v6
        with:
          name: holdfast-${{ env.VERSION }}
          path: dist
          if-no-files-found: error
