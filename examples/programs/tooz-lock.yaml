# Debian's python3-tooz, OpenStack's coordination library: a lock that is renewed before each step.
name: tooz-lock
exec: ./tooz-lock.py {alpha.hosts}
one-endpoint: true
works: ^working
