# Patroni with PostgreSQL. Run patroni/install first.
name: patroni
exec: exec patroni/start {number} {port} {alpha}
leads: curl -sf 127.0.0.2:{port}/leader
# It creates a new cluster's leader key without a condition, so the traffic does not reveal the lock.
owns: primary=/service/demo/leader
ready-within: 1m
stop-within: 1m
