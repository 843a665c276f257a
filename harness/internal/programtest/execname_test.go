package programtest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/harness"
)

func TestExecIsNamedAfterItsProgram(t *testing.T) {
	for command, name := range map[string]string{
		"./shop --config shop.yaml --etcd {alpha}":                        "shop",
		"vault server -config {dir}/vault.hcl":                            "vault",
		"env -i A='b c' ETCD={alpha} timeout 10m bin/shop 2>&1 | tee x":   "shop",
		"while true; do etcdctl --endpoints {alpha} get a; sleep 1; done": "etcdctl",
		"while :; do ./poll; sleep 1; done # {alpha}":                     "poll",
		"cd app && mkdir {dir}/x && python3 -u client.py c.yaml {alpha}":  "client.py",
		"python3 -m shop.server {alpha}":                                  "shop.server",
		"python3 -c 'import shop' {alpha}":                                "python3",
		"python3 work.py {port} & exec '/my bin/manager' --leader-elect":  "manager",
		"bash -ec 'cd x; node app.js {alpha}'":                            "app.js",
		"java -Xmx1g -cp lib -jar shop.jar {alpha}":                       "shop.jar",
		"go run ./cmd/shop {alpha}":                                       "shop",
		"docker run --rm --network host -e E={alpha} acme/shop:1.2":       "shop",
		"sleep 600 # {alpha}":                                             "sleep",
		"$SHOP {alpha}":                                                   "program",
		"sh work.sh & exec ./bin/manager --leader-elect":                  "manager",
		"/usr/bin/python3 own/client.py alpha={alpha}":                    "client.py",
		"java -Xmx1g -jar 'target/app-1.0.jar' {alpha}":                   "app-1.0.jar",
		"traefik --api.insecure {alpha.hosts}":                            "traefik",
		"./worker --listen 127.0.0.1:{port} {alpha}":                      "worker",
		"MODE=fast exec '/opt/start' 127.0.0.1 {alpha}":                   "start",
	} {
		require.Equal(t, name, harness.Exec{Command: command}.Candidate().Name, command)
	}
}
