apiVersion: 1
providers:
  - name: kvstore
    folder: kvstore
    type: file
    options:
      path: /var/lib/grafana/dashboards
