# Lets the Prometheus operator scrape the kvstore operator; see docs/reference/operator.md.
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: kvstore-operator
  namespace: kvstore-system
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: kvstore-operator}
  endpoints:
    - {port: metrics, interval: 30s}
