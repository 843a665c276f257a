# Each night, soak the reference manager, and compare what fails with what is known to fail. See docs/soak.md.
name: soak
run-name: Seeds ${{ github.run_number }}000000 and following

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      length:
        description: How long each job soaks, such as 4h (empty for the nightly default)

permissions:
  contents: read

env:
  # Each job of the matrix costs this much time, plus the build.
  LENGTH: ${{ inputs.length || '15m' }}
  # Each run gets a million new seeds. They come from its number and not from --seeds today, so that a manual run tests other seeds than
  # that day's nightly run, and a failed job that is rerun on a later day tests the same ones again.
  SEEDS: ${{ github.run_number }}000000-${{ github.run_number }}999999

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      # A job that finds a failure ends with an error and must not end the others.
      fail-fast: false
      matrix:
        manager: [reference]
        shard: [0/1]
    env:
      MANAGER: ${{ matrix.manager }}
      SHARD: ${{ matrix.shard }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.x
      - uses: ./
      - name: Soak
        run: |
          stormwatch soak --for "$LENGTH" --seeds "$SEEDS" --shard "$SHARD" --manager "$MANAGER" --out night \
            --known .ci/known-failures.txt --unjudged 1%
      - name: Keep the results
        if: always()
        uses: actions/upload-artifact@v7
        with:
          name: soak-${{ matrix.manager }}-${{ strategy.job-index }}
          path: night
          retention-days: 30
