# Kubeflow's Spark operator, given SparkConnects.
name: spark
exec: |
  ./work {kubeconfig} /apis/sparkoperator.k8s.io/v1alpha1/namespaces/default/sparkconnects '
    apiVersion: sparkoperator.k8s.io/v1alpha1
    kind: SparkConnect
    metadata: {name: work-@}
    spec: {sparkVersion: 4.0.0, image: spark, server: {}, executor: {}}' &
  exec ../../.build/kubernetes/spark controller start --leader-election --namespaces default --health-probe-bind-address 0
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/spark
