# For docker-compose.yml in the root. A service's name resolves to all its containers.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: kvstore
    dns_sd_configs:
      - names: [kvstore, gateway]
        type: A
        port: 8080
        refresh_interval: 10s
    relabel_configs:
      - target_label: cluster
        replacement: compose
