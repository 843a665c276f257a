# Compiles a replay build of a Go adapter, as the static binary "stormwatch". Run it in the folder that "stormwatch init" creates:
#   sh replay-build.sh
overlay=$(mktemp -d)
go run . overlay "$overlay"
CGO_ENABLED=0 go build -trimpath -overlay "$overlay/overlay.json" -o stormwatch .
