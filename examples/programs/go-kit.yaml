# go-kit's sd/etcdv3: a service that registers itself, and lists the instances of another. Its source is in examples/wild/gokit.
name: go-kit
exec: ../../.build/programs/gokit {alpha} 127.0.0.1:{port}
probe: curl -sf 127.0.0.1:{port}
write: /services/orders/1=orders-{id}:8080
