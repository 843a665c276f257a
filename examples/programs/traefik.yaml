# Traefik with its etcd provider, which takes endpoints without a scheme.
name: traefik
exec: ../../.build/programs/traefik/bin/traefik --configFile={dir}/traefik.yaml
files:
  traefik.yaml: |
    global: {checkNewVersion: false, sendAnonymousUsage: false}
    api: {insecure: true}
    entryPoints: {traefik: {address: "127.0.0.1:{port}"}}
    providers:
      etcd:
        endpoints: [{alpha.hosts}]
keys: traefik-keys.json
probe: curl -sf 127.0.0.1:{port}/api/rawdata
write: traefik/http/routers/shop/rule=Host(`shop-{id}.test`)
