# etcdctl.sh CASE: runs one case. See runScript in settings_test.go.
set -euxo pipefail
IFS=, read -r first second healthy <<<"$ENDPOINTS"
out=$(mktemp)
trap 'kill $(jobs -p) 2>/dev/null || true; rm "$out"' EXIT
exec 3>&1 1>&2

fault() { echo "$1" >&3 && read -r; }
put() { ETCDCTL_ENDPOINTS=$healthy etcdctl put key "$1" -w json | sed 's/.*"revision":\([0-9]*\).*/\1/'; }
fails() { ! "$@"; }
ended() { ! kill -0 "$1" 2>/dev/null; }
within() {
	local end=$((SECONDS + $1))
	until "${@:2}"; do
		((SECONDS < end)) || return 1
		sleep 0.5
	done
}

case_watch() {
	export ETCDCTL_ENDPOINTS=$first
	rev=$(put seen)
	put missed
	etcdctl watch --rev $((rev + 1)) key >"$out" &
	within 10 grep -q missed "$out"
	fails grep -q seen "$out"

	fault 'Compact(alpha)'
	etcdctl get key | grep missed
	etcdctl watch --rev "$rev" key >"$out" 2>&1 &
	within 10 ended $!
	grep compacted "$out"
}

case_isolated_member() {
	export ETCDCTL_ENDPOINTS=$first
	etcdctl watch --rev "$(put old)" key >"$out" 2>&1 &
	within 10 grep -q old "$out"
	fault 'Isolate(first)'
	put new
	etcdctl get --consistency s key | grep old
	start=$SECONDS
	fails etcdctl --command-timeout 1s get key
	((SECONDS - start < 4))
	within 15 ended $!
	grep 'no leader' "$out"
}

case_failover() {
	put value
	fault 'Kill(first)'
	fails etcdctl --endpoints "$first" get key
	etcdctl --endpoints "$first,$second,$healthy" get key | grep value
}

case_keepalive() {
	fault 'Refuse(second)' # so that the watch starts on the first member
	etcdctl --keepalive-time 10s --keepalive-timeout 3s --endpoints "$first,$second" watch --rev "$(put old)" key >"$out" &
	within 10 grep -q old "$out"
	fault heal
	sleep 15 # gRPC dials again
	put last
	within 5 grep -q last "$out"
	fault 'Blackhole(first)'
	put new
	sleep 8
	fails grep -q new "$out"
	within 7 grep -q new "$out"
}

case_lock() {
	export ETCDCTL_ENDPOINTS=$first
	etcdctl lock job -- sh -c "echo started >$out; sleep 10; echo finished >$out" &
	within 10 grep -q started "$out"
	fault 'LoseLease(alpha)'
	test -z "$(etcdctl get --prefix job)"
	within 15 grep -q finished "$out"
}

"$1"
