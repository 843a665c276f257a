# Each night, run every step of make night as a job of its own. .ci/night.mk lists the steps.
name: slow tests

on:
  schedule:
    - cron: "47 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        shell: bash # with pipefail
        run: make night-steps | jq -Rrn '"steps=\([inputs])"' >> "$GITHUB_OUTPUT"

  step:
    name: ${{ matrix.step }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      # A step that fails must not end the others.
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
        exclude:
          - step: test-programs
          - step: test-settings
    env:
      STEP: ${{ matrix.step }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
      - uses: actions/setup-node@v7
        with:
          node-version: 26.x
      # The runner has Python, curl, a browser and a C compiler. The targets build or install the rest, unless that needs root.
      - name: Install what the step needs
        run: |
          install() { sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends "$@"; }
          install strace haproxy
          case $STEP in
            test-patroni) sudo examples/programs/patroni/install ;;
            test-docs) install etcd-client ;;
          esac
      - name: Run the step
        run: make night STEPS="$STEP"
      - name: Show its log
        if: always()
        run: cat .build/night/*/"$STEP".log

  # These steps test the libraries of Debian 12. Newer ones differ: tooz, for example, has lost etcd3://.
  debian:
    name: ${{ matrix.step }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --init # reaps the orphans of killed programs
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        step: [test-programs, test-settings]
    env:
      STEP: ${{ matrix.step }}
      DEBIAN_FRONTEND: noninteractive
    steps:
      # make night needs a git checkout, so git comes first. examples/programs/install adds the other packages, since it runs as root.
      - name: Install git and make
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends ca-certificates git make
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Run the step
        run: make night STEPS="$STEP"
      - name: Show its log
        if: always()
        run: cat .build/night/*/"$STEP".log
