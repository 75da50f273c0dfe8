# Scrapes the regions of compose.yaml.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: tombolo
    static_configs:
      - targets: ["us-east:7402"]
        labels: { instance: us-east }
      - targets: ["eu-west:7402"]
        labels: { instance: eu-west }
      - targets: ["ap-southeast:7402"]
        labels: { instance: ap-southeast }
