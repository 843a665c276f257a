//go:build unix

package proc

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
)

// loopback covers the addresses that a run gives to a program. Only some clients understand a range, so the usual ones are named too.
const loopback = "127.0.0.1,localhost,::1,127.0.0.0/8"

// proxyVariables are the environment variables that configure a proxy. Their upper-case forms do too.
var proxyVariables = []string{"http_proxy", "https_proxy", "all_proxy", "grpc_proxy"}

// bypassProxy returns an environment in which clients reach the loopback addresses and the given hosts without a proxy. Other traffic is
// not affected. Go's clients never send loopback traffic to a proxy, so this process and etcd do not need this.
func bypassProxy(env, hosts []string) []string {
	values := map[string]string{}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value // the last value counts
	}

	namesProxy := func(name string) bool { return values[name] != "" || values[strings.ToUpper(name)] != "" }
	if runtime.GOOS == "darwin" && !slices.ContainsFunc(proxyVariables, namesProxy) {
		// On macOS, setting no_proxy would make Python ignore the system's proxy settings. On other systems it is always set, since the
		// command itself may still configure a proxy.
		return env
	}

	// Clients differ in which of the no_proxy variables they read first. A variable that we add may take precedence over the user's, so it
	// must repeat the user's entries.
	lower := cmp.Or(values["no_proxy"], values["NO_PROXY"])
	upper := cmp.Or(values["NO_PROXY"], lower)
	grpc := cmp.Or(values["no_grpc_proxy"], lower)

	// no_proxy=* turns off every proxy, but wget does not understand it. So clear the proxy variables too.
	for _, name := range proxyVariables {
		if lower == "*" {
			env = append(env, name+"=")
		}
		if lower == "*" && upper == "*" {
			env = append(env, strings.ToUpper(name)+"=")
		}
	}

	ours := strings.Join(append([]string{loopback}, hosts...), ",")
	for name, list := range map[string]string{"no_proxy": lower, "NO_PROXY": upper, "no_grpc_proxy": grpc} {
		// curl and Python accept "*" only as the whole list, so leave such a list alone. gRPC's C core does not understand "*", and always
		// needs the addresses.
		if list != "*" || name == "no_grpc_proxy" {
			list = strings.TrimPrefix(list+","+ours, ",")
		}
		env = append(env, name+"="+list)
	}
	return env
}
