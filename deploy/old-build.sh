# Builds a Go adapter at an earlier git revision, as the binary "old" for --against. Run it in the folder that "stormwatch init" creates:
#   sh old-build.sh REVISION
go run . soak --against "${1:?name a revision}" --seeds 1-1 --out "$(mktemp -d)" 2> soak.log
cp "$(sed -n 's/^the old build is //p' soak.log)" old
