# What the module gives the chart in main.tftest.hcl. test_chart.py renders the chart with it.
fullnameOverride: shop
replicaCount: 5
image: {repository: registry.example/kvstore/kvstore, tag: "1.0"}
secretsImage: {repository: registry.example/kvstore/operator}
zone: {enabled: true}
storage: {size: 1Ti, className: fast}
auth: {existingSecret: ""}
tls: {existingSecret: own-ca, extraHosts: [kv.example]}
envFromSecrets: [s3]
config: {backup: {s3: {region: eu-west-1}}}
