apiVersion: 1
providers:
  - name: Tombolo
    type: file
    options: { path: /etc/grafana/dashboards }
