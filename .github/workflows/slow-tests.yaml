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
    env:
      STEP: ${{ matrix.step }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: 1.26.x
      # The runner has Python, Node, curl, a C compiler and conda. The targets build or install the rest, unless that needs root.
      - name: Install what the step needs
        run: |
          install() { sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends "$@"; }
          case $STEP in
            test-programs | test-settings)
              install bind9-dnsutils python3-etcd3 python3-etcd3gw python3-tooz
              "$CONDA/bin/conda" create -qy -p "$RUNNER_TEMP/micromamba" --override-channels -c conda-forge micromamba
              sudo ln -s "$RUNNER_TEMP/micromamba/bin/micromamba" /usr/local/bin
              ;;
            test-patroni) sudo examples/programs/patroni/install ;;
            test-haproxy) install haproxy ;;
            test-maintenance) install strace ;;
            test-docs) install etcd-client ;;
          esac
      - name: Run the step
        run: make night STEPS="$STEP"
      - name: Show its log
        if: always()
        run: cat .build/night/*/"$STEP".log
