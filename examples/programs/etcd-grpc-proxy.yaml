# etcd's gRPC proxy, which registers its address under a lease.
name: etcd-grpc-proxy
exec: >-
  ../../.build/programs/etcd/bin/etcd grpc-proxy start --endpoints {alpha} --listen-addr 127.0.0.1:{port}
  --advertise-client-url 127.0.0.1:{port} --resolver-prefix /proxies --resolver-ttl 10
ready-within: 10s
