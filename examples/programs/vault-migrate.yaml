# vault operator migrate, which copies Vault's storage from etcd into a folder. It keeps a lock in etcd meanwhile.
name: vault-migrate
job: true
exec: ../../.build/programs/vault/bin/vault operator migrate -config {dir}/storage.hcl
env:
  ETCDCTL: ../../.build/programs/etcd/bin/etcdctl --endpoints {alpha}
files:
  storage.hcl: |
    storage_source "etcd" {
      address = "{alpha}"
    }
    storage_destination "file" {
      path = "{dir}/storage"
    }
setup: $ETCDCTL put /vault/sys/policy sealed
check: |
  set -e
  ls {dir}/storage/sys/_policy >/dev/null
  lock=$($ETCDCTL get --keys-only /vault/core/migration)
  [ -z "$lock" ] || { echo "the lock is left: $lock"; exit 1; }
