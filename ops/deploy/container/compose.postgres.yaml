# Puts us-east of compose.yaml into a database, and gives it a second node. The other regions keep their disks.
# The database has no standby and no TLS, so it suits only a trial.

x-members: &members
  TOMBOLO__CLUSTER__REGIONS: us-east=us-east-nodes:7403,eu-west=eu-west:7403,ap-southeast=ap-southeast:7403

x-storage: &storage
  <<: *members
  TOMBOLO__STORAGE__URL: postgres://tombolo:trial@postgres/tombolo?sslmode=disable
  TOMBOLO__STORAGE__SINGLE_COPY: "true"

x-node: &node
  depends_on: [postgres]
  # This name has the addresses of both nodes.
  networks: { default: { aliases: [us-east-nodes] } }

services:
  postgres:
    image: postgres:15
    restart: unless-stopped
    environment: { POSTGRES_USER: tombolo, POSTGRES_PASSWORD: trial }
    volumes: ["postgres:/var/lib/postgresql/data"]

  us-east:
    <<: *node
    environment: { <<: *storage, TOMBOLO__STORAGE__NODE_HOST: us-east }

  us-east-2:
    <<: *node
    extends: { file: compose.yaml, service: us-east }
    environment:
      <<: *storage
      TOMBOLO__STORAGE__NODE_HOST: us-east-2
      TOMBOLO__ADMIN__URL: http://localhost:7502
      TOMBOLO__HTTP__URL: http://localhost:7501
    ports: !override ["127.0.0.1:7501:7401", "127.0.0.1:7502:7402"]
    volumes: ["us-east-2:/var/lib/tombolo"]

  eu-west:
    environment: *members

  ap-southeast:
    environment: *members

volumes:
  postgres:
  us-east-2:
