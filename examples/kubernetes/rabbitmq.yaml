# RabbitMQ's cluster operator, given RabbitmqClusters.
name: rabbitmq
exec: |
  ./work {kubeconfig} /apis/rabbitmq.com/v1beta1/namespaces/default/rabbitmqclusters '
    apiVersion: rabbitmq.com/v1beta1
    kind: RabbitmqCluster
    metadata: {name: work-@}
    spec: {}' &
  exec ../../.build/kubernetes/rabbitmq --metrics-bind-address 0
env: {OPERATOR_NAMESPACE: default}
kubernetes: true
kube-apiserver: ../../.build/kubernetes/kube-apiserver
crds: ../../.build/kubernetes/crds/rabbitmq
