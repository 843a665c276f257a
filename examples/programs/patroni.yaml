# Patroni with PostgreSQL, probed with writes. Run patroni/install first.
name: patroni
exec: exec patroni/start {number} {port} {alpha}
ask: patroni/ask {port}
owns: primary=/service/demo/leader
ready-within: 1m
stop-within: 1m
