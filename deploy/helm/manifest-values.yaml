# The values of deploy/kubernetes.yaml. They keep it compatible with the clusters that its earlier versions have created.
clusterId: bWlsbHJhY2UtZXhhbXBsZQ
controllers:
  staticQuorum: true
config:
  inter.broker.listener.name: PLAINTEXT
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "9644"
