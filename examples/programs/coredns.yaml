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
ask: python3 coredns-ask.py {port}
write: '/skydns/test/demo/x={"host": "10.0.0.{n}", "ttl": 1}'
poll: 1s
