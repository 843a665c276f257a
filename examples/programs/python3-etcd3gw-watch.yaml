# Debian's python3-etcd3gw: a watch of one key.
name: python3-etcd3gw-watch
exec: ./python3-etcd3gw-watch.py {alpha}
one-endpoint: true
write: /app/limit={n}
