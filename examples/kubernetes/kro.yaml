# kro, given a new kind and objects of that kind.
name: kro
exec: |
  ./api {kubeconfig} /apis/kro.run/v1alpha1/resourcegraphdefinitions --output /dev/null --data-binary '
    apiVersion: kro.run/v1alpha1
    kind: ResourceGraphDefinition
    metadata: {name: app}
    spec:
      schema: {apiVersion: v1alpha1, kind: App, spec: {text: string}}
      resources: [{id: settings, template: {apiVersion: v1, kind: ConfigMap, metadata: {name: "${schema.metadata.name}"}}}]'
  ./work {kubeconfig} /apis/kro.run/v1alpha1/namespaces/default/apps '
    apiVersion: kro.run/v1alpha1
    kind: App
    metadata: {name: work-@}
    spec: {text: work}' &
  exec ../../.build/kubernetes/kro --leader-elect --leader-election-namespace default --metrics-bind-address 0 --health-probe-bind-address 0
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/kro
