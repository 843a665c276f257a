//go:build unix

package supervisor

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
)

// loopback covers the addresses that a run gives to a program. Only some clients understand a range, so the usual ones are named too.
const loopback = "127.0.0.1,localhost,::1,127.0.0.0/8"

// proxyVariables name a proxy, in lower or upper case.
var proxyVariables = []string{"http_proxy", "https_proxy", "all_proxy", "grpc_proxy"}

// bypassProxy returns an environment in which clients reach the loopback addresses and hosts without a proxy. Other traffic goes where it
// did. Go's clients never send loopback traffic to a proxy, so this process and etcd need nothing of the kind.
func bypassProxy(env, hosts []string) []string {
	values := map[string]string{}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		values[name] = value // the last value counts
	}

	namesProxy := func(name string) bool { return values[name] != "" || values[strings.ToUpper(name)] != "" }
	if runtime.GOOS == "darwin" && !slices.ContainsFunc(proxyVariables, namesProxy) {
		return env // any of these variables would make Python ignore the system's proxy. Elsewhere, the command may still set one
	}

	// Clients differ in which list they read first. A list that we add hides the others, so it repeats the user's entries.
	lower := cmp.Or(values["no_proxy"], values["NO_PROXY"])
	upper := cmp.Or(values["NO_PROXY"], lower)
	grpc := cmp.Or(values["no_grpc_proxy"], lower)

	for _, name := range proxyVariables { // a wildcard asks for no proxy, but wget does not know it
		if lower == "*" {
			env = append(env, name+"=")
		}
		if lower == "*" && upper == "*" {
			env = append(env, strings.ToUpper(name)+"=")
		}
	}

	ours := strings.Join(append([]string{loopback}, hosts...), ",")
	for name, list := range map[string]string{"no_proxy": lower, "NO_PROXY": upper, "no_grpc_proxy": grpc} {
		// curl and Python accept the wildcard only as the whole list. gRPC's C core has none.
		if list != "*" || name == "no_grpc_proxy" {
			list = strings.TrimPrefix(list+","+ours, ",")
		}
		env = append(env, name+"="+list)
	}
	return env
}
