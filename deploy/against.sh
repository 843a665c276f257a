# Compares a Go adapter with the last release, in all scenarios and then in a soak. Run it in the folder that "stormwatch init" creates:
#   sh against.sh [DURATION]
release=$(git describe --tags --abbrev=0 2> /dev/null || git rev-list HEAD -- . | tail -n 1) # without a tag, this folder's first commit
n=$(date -u +%y%m%d%H%M)
mkdir -p "night-$n"
go build || exit 2 # unlike go run, this keeps the exit status 3 of an undecided run
status=0
./stormwatch run --against "$release" ${KNOWN_FAILURES:+--known "$KNOWN_FAILURES"} \
  --report "night-$n/scenarios.html" --junit "night-$n/scenarios.xml" || status=$?
./stormwatch soak --against "$release" ${KNOWN_FAILURES:+--known "$KNOWN_FAILURES"} --for "${1:-1m}" --seeds today --unjudged 1% \
  --out "night-$n/soak" --report "night-$n/soak.html" --junit "night-$n/soak.xml" || status=$?
exit $status
