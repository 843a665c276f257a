# Soaks a program with today's seeds. Run it beside the program's stormwatch.yaml:
#   sh night.sh [DURATION]
n=$(date -u +%y%m%d%H%M)
stormwatch soak --file stormwatch.yaml --for "${1:-1m}" --seeds today --explain=false --unjudged 1% \
  --out "night-$n" --report "night-$n/page.html" --junit "night-$n/junit.xml"
