# Three regions and their monitoring, for a trial on one machine. Run it in the container bundle of ops/package.
# It has neither TLS nor tokens, so it publishes its ports only on loopback.
name: tombolo

x-confined: &confined
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-region: &region
  <<: *confined
  build: .
  read_only: true
  tmpfs: [/tmp]
  mem_limit: 1g
  ulimits: { nofile: 65536 }
  # A region hands over its tables before it stops.
  stop_grace_period: 90s

services:
  us-east:
    <<: *region
    environment:
      TOMBOLO__REGION__NAME: us-east
      TOMBOLO__ADMIN__URL: http://localhost:7402
      TOMBOLO__HTTP__URL: http://localhost:7401
    ports: ["127.0.0.1:7401:7401", "127.0.0.1:7402:7402"]
    volumes: ["us-east:/var/lib/tombolo", "./tombolo.toml:/etc/tombolo/tombolo.toml:ro"]

  eu-west:
    <<: *region
    environment:
      TOMBOLO__REGION__NAME: eu-west
      TOMBOLO__ADMIN__URL: http://localhost:7412
      TOMBOLO__HTTP__URL: http://localhost:7411
    ports: ["127.0.0.1:7411:7401", "127.0.0.1:7412:7402"]
    volumes: ["eu-west:/var/lib/tombolo", "./tombolo.toml:/etc/tombolo/tombolo.toml:ro"]

  ap-southeast:
    <<: *region
    environment:
      TOMBOLO__REGION__NAME: ap-southeast
      TOMBOLO__ADMIN__URL: http://localhost:7422
      TOMBOLO__HTTP__URL: http://localhost:7421
    ports: ["127.0.0.1:7421:7401", "127.0.0.1:7422:7402"]
    volumes: ["ap-southeast:/var/lib/tombolo", "./tombolo.toml:/etc/tombolo/tombolo.toml:ro"]

  prometheus:
    <<: *confined
    image: prom/prometheus:v3.5.0
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - prometheus:/prometheus
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro

  grafana:
    <<: *confined
    image: grafana/grafana:12.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/regions.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasources.yml:/etc/grafana/provisioning/datasources/tombolo.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/tombolo.yml:ro
      - ./dashboards:/etc/grafana/dashboards:ro

  collector:
    <<: *confined
    image: otel/opentelemetry-collector:0.130.0
    volumes: ["./collector.yml:/etc/otelcol/config.yaml:ro"]

volumes:
  us-east:
  eu-west:
  ap-southeast:
  prometheus:
