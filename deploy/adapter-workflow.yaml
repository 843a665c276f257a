# A GitHub workflow for a Go adapter. Copy it to .github/workflows/scenarios.yaml in your repository. See docs/ci.md in Stormwatch.
name: scenarios
on:
  pull_request:
  merge_group:
  push:
    branches: ["**"] # the job's condition selects the default branch
  workflow_dispatch:
  schedule:
    - cron: "17 1 * * *"
permissions:
  contents: read
env:
  STORMWATCH_URL: "" # without a URL, the job uses the copy in .github/stormwatch
  STORMWATCH_COMMIT: ""
  KNOWN_FAILURES: "" # optional: a file for --known in the folder stormwatch, such as accepted.txt
defaults:
  run:
    working-directory: stormwatch
jobs:
  test:
    if: github.event_name != 'push' || github.ref_name == github.event.repository.default_branch
    # GitHub counts a skipped job as passed, so a push must not report under the name of the required check.
    name: ${{ github.event_name == 'push' && 'push' || 'test' }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v7
        id: go
        with:
          go-version: 1.27.x
          cache: false
      - run: echo GOTOOLCHAIN=auto >> "$GITHUB_ENV" # setup-go pins its Go, but the service may need a newer one
      - uses: actions/cache/restore@v5
        id: cache
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
          key: >-
            stormwatch-${{ github.event_name == 'schedule' && 'night' || 'gate' }}-${{ steps.go.outputs.go-version }}-${{
            env.STORMWATCH_COMMIT }}-${{ hashFiles('**/go.sum', '**/go.work', '.github/stormwatch/**') }}
      - name: Get Stormwatch
        run: |
          clone=$GITHUB_WORKSPACE/.github/stormwatch
          if [ -n "$STORMWATCH_URL" ]; then
            clone=$RUNNER_TEMP/clone
            git clone -q "$STORMWATCH_URL" "$clone"
            git -C "$clone" checkout -q "${STORMWATCH_COMMIT:?set it in the workflow}"
          elif [ ! -d "$clone" ]; then
            echo "::error::Set STORMWATCH_URL and STORMWATCH_COMMIT in the workflow, or commit a copy in .github/stormwatch."
            exit 1
          fi
          GOWORK=off go build -C "$clone" -o "$RUNNER_TEMP/stormwatch" ./cmd/stormwatch
          cd ..
          "$RUNNER_TEMP/stormwatch" init --clone "$clone"
      - name: Check the committed go.work
        id: workspace
        run: |
          if ! git ls-files --error-unmatch go.work || ! git diff --exit-code go.work; then
            echo "::error::go.work is outdated or not committed. Run stormwatch init, and commit stormwatch/go.work."
            exit 1
          fi
      - name: Compare the change with its base
        if: github.event_name != 'schedule'
        env:
          BASE: ${{ github.event.merge_group.base_sha || github.event.before }}
          DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        run: |
          if [ "$GITHUB_EVENT_NAME" = pull_request ]; then BASE=HEAD^; fi # HEAD is a merge into the base
          base=$(git rev-parse -q --verify "$BASE^{commit}" || git merge-base HEAD "origin/$DEFAULT_BRANCH")
          go build # unlike go run, this keeps the exit status 3 of an undecided gate
          ./stormwatch run --against "$base" ${KNOWN_FAILURES:+--known "$KNOWN_FAILURES"} pull-request
      - name: Compare with the last release, and soak
        if: github.event_name == 'schedule'
        run: sh against.sh 4h
      - name: Run the Go tests
        if: ${{ !cancelled() && steps.workspace.outcome == 'success' }} # even if the comparison has failed
        run: go test -count 1 -timeout 30m ./...
        # STORMWATCH_RUNS raises the number of runs of Chaos and Explore without a change to the tests. To raise it only at night, add these
        # lines. You may have to raise the step's -timeout too.
        # env:
        #   STORMWATCH_RUNS: ${{ github.event_name == 'schedule' && '3000' || '' }}

      # If your tests need "stormwatch test", for example because a mutex stops the simulated clock, replace the step above with the step
      # below. If a test fails, it prints the log without its lines of progress. If all tests pass, it prints only their results, and the
      # promises that are known, blocked or not tested.
      #
      # Tests in _stormwatch folders belong to your service's module. To run them, add a second copy of this step with
      # "working-directory: .", or with the folder of your go.mod if that is not the root of the repository.
      #
      # - name: Run the Go tests
      #   if: ${{ !cancelled() && steps.workspace.outcome == 'success' }}
      #   run: |
      #     "$RUNNER_TEMP/stormwatch" test -v -count 1 -timeout 30m ./... > test.log || { grep -avE '^=== |^ +--- (PASS|SKIP)' test.log; exit 1; }
      #     grep -aE '^(ok|---) |^ +(known|blocked|not tested) {2}|remove it from Known' test.log

      - uses: actions/upload-artifact@v7
        if: always() && github.event_name == 'schedule'
        with:
          path: stormwatch/night-*/
      - uses: actions/cache/save@v5
        if: ${{ !cancelled() && steps.workspace.outcome == 'success' && steps.cache.outputs.cache-hit != 'true' }}
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
          key: ${{ steps.cache.outputs.cache-primary-key }}
