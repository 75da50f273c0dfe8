# Scrapes the three regions of `tombolo demo`. For your cluster, list each region's admin listener.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # Use one job for each cluster, with a name that begins with "tombolo".
  - job_name: tombolo
    # With TLS and tokens, add these settings. The token needs the scope `monitor`.
    # scheme: https
    # tls_config: { ca_file: /etc/prometheus/tombolo-ca.pem }
    # authorization: { credentials_file: /etc/prometheus/tombolo.token }

    # `instance` names the region. Add no `region` label: some metrics have their own.
    static_configs:
      - targets: ["127.0.0.1:7402"]
        labels: { instance: us-east }
      - targets: ["127.0.0.1:7412"]
        labels: { instance: eu-west }
      - targets: ["127.0.0.1:7422"]
        labels: { instance: ap-southeast }
