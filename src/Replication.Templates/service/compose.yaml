# Three instances on one machine, for development. After the first "docker compose up", found the cluster once:
#   docker compose exec node1 replication bootstrap --endpoints node1:7001
x-node: &node
  build:
    context: .
    args: [SDK_IMAGE, BASE_IMAGE]
#if (hasPackages)
    additional_contexts:
      packages: PACKAGES_IN_YAML
#endif
  environment:
    # Each instance finds its id by its host name.
    Replication__ClusterName: "NewService"
    Replication__Members: 1=node1:7001,2=node2:7001,3=node3:7001
    # Whoever reaches port 7001 can read and change everything, so it is not published. In production, use certificates.
    Replication__AllowPlaintextBeyondLoopback: "true"

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:5001:8080"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:5002:8080"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:5003:8080"]
    volumes: ["node3:/data"]

volumes:
  node1:
  node2:
  node3:
