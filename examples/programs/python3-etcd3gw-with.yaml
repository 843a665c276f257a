# Debian's python3-etcd3gw: a lock in a with statement.
name: python3-etcd3gw-with
exec: ./python3-etcd3gw-with.py {alpha}
one-endpoint: true
works: ^working
