# Vault with etcd as its storage, in high-availability mode. It unseals itself with the key that install has made:
#   export UNSEAL_KEY=$(cat .build/programs/vault/unseal-key)
name: vault
exec: |
  : "${UNSEAL_KEY:?export the key in .build/programs/vault/unseal-key}"
  {dir}/unseal &
  exec ../../.build/programs/vault/bin/vault server -config {dir}/vault.hcl
files:
  vault.hcl: |
    storage "etcd" {
      address    = "{alpha}"
      ha_enabled = "true"
    }
    listener "tcp" {
      address         = "127.0.0.1:{port}"
      cluster_address = "127.0.0.1:{port2}"
      tls_disable     = true
    }
    api_addr      = "http://127.0.0.1:{port}"
    cluster_addr  = "https://127.0.0.1:{port2}"
    disable_mlock = true
  unseal: |
    #!/bin/sh
    until printf '{"key": "%s"}' "$UNSEAL_KEY" | curl -sf -o /dev/null -d @- 127.0.0.1:{port}/v1/sys/unseal; do
      sleep 0.2
    done
leads: curl -sf 127.0.0.1:{port}/v1/sys/health
keys: ../../.build/programs/vault/keys.json
