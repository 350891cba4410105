# The values of deploy/kubernetes.yaml, which users also apply to running clusters. The volumes of those have a static quorum,
# and a controller does not start on one unless its file lists the voters.
clusterId: bWlsbHJhY2UtZXhhbXBsZQ
controllers:
  staticQuorum: true
config:
  inter.broker.listener.name: PLAINTEXT
podAnnotations:
  prometheus.io/scrape: "true"
  prometheus.io/port: "9644"
