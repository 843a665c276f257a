# A GitHub workflow for a program in any language. Copy it to .github/workflows/stormwatch.yaml in your repository. See docs/ci.md in
# Stormwatch.
name: stormwatch
on:
  pull_request:
  schedule:
    - cron: "17 1 * * *"
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
          cache-dependency-path: .github/stormwatch/go.sum
      - uses: ./.github/stormwatch
      - if: github.event_name != 'schedule'
        run: stormwatch run --file stormwatch.yaml
      - if: github.event_name == 'schedule'
        run: sh night.sh 4h
      - if: always() && github.event_name == 'schedule'
        uses: actions/upload-artifact@v7
        with:
          path: night-*/
