# A tag makes a release, with programs and images for people without Go. See CONTRIBUTING.md.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          cache: false # keep other workflows' build output out of a release
      - name: Build
        run: make release
      # Go ignores a tag that is not a full version, such as v1.2. No file is then named after the tag, and this step fails.
      - name: Publish
        run: gh release create "$GITHUB_REF_NAME" $KIND --verify-tag --generate-notes .build/release/SHA256SUMS .build/release/stormwatch-"$GITHUB_REF_NAME"-*
        env:
          GH_TOKEN: ${{ github.token }}
          # v1.2.3-rc.1 must not become the latest release, which is what others install.
          KIND: ${{ contains(github.ref_name, '-') && '--prerelease' || '' }}
