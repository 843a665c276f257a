# Debian's python3-etcd3gw: a lock that is refreshed.
name: python3-etcd3gw-lock
exec: ./python3-etcd3gw-lock.py {alpha}
one-endpoint: true
works: ^working
