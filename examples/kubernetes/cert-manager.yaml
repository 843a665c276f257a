# cert-manager's controller, given Certificates. No module proxy serves it: in a clone of cert-manager, build cmd/controller to
# .build/kubernetes/cert-manager, and copy the YAML files of deploy/crds. Its identity in the lease is the host name.
name: cert-manager
exec: |
  ./api {kubeconfig} /apis/cert-manager.io/v1/namespaces/default/issuers --output /dev/null --data-binary '
    apiVersion: cert-manager.io/v1
    kind: Issuer
    metadata: {name: self}
    spec: {selfSigned: {}}'
  ./work {kubeconfig} /apis/cert-manager.io/v1/namespaces/default/certificates '
    apiVersion: cert-manager.io/v1
    kind: Certificate
    metadata: {name: work-@}
    spec: {secretName: work-@, commonName: shop, issuerRef: {name: self}, privateKey: {algorithm: ECDSA}}' &
  exec unshare --map-root-user --uts sh -c 'hostname replica-{number} && exec "$@"' sh \
    ../../.build/kubernetes/cert-manager --kubeconfig {kubeconfig} --enable-certificate-owner-ref \
    --metrics-listen-address 127.0.0.1:{port} --internal-healthz-listen-address 127.0.0.1:{port2}
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/cert-manager
