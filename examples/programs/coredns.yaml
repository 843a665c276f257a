# CoreDNS with its etcd plugin, queried for an address that changes.
name: coredns
# A Corefile separates endpoints with spaces.
exec: tr , " " <{dir}/Corefile | ../../.build/programs/coredns/coredns -conf stdin -dns.port {port}
files:
  Corefile: |
    demo.test {
      errors
      etcd {
        endpoint {alpha}
      }
    }
probe: dig +short -p {port} @127.0.0.1 x.demo.test
write: '/skydns/test/demo/x={"host": "10.0.0.{n}", "ttl": 1}'
