name: multiregion

x-program: &program
  image: ${COMPOSE_PROJECT_NAME:-multiregion}-sample
  pull_policy: never
  init: true

x-node: &node
  <<: *program
  command: [sh, -c, "exec dotnet Replication.Cli.dll run --config /state/$$NODE/node.json"]
  depends_on:
    wan: { condition: service_healthy }
  healthcheck:
    test: dotnet MultiRegion.dll health $$NODE
    interval: 10s
    timeout: 1m
    start_period: 5m

services:
  # Carries all traffic between regions. Its first start also issues the certificates and initializes the volumes:
  # a separate service for that would end "up --exit-code-from" when it exits.
  wan:
    <<: *program
    pull_policy: build
    build:
      context: ../..
      dockerfile: samples/MultiRegion/Dockerfile
      args: [SDK_IMAGE, BASE_IMAGE]
    command: [sh, -c, "dotnet MultiRegion.dll setup && exec dotnet MultiRegion.dll wan"]
    networks: [east, west, north, browser]
    # It also relays the nodes' dashboards, in the order of the services below.
    ports: ["127.0.0.1:${DASHBOARD_PORTS-7016-7020}:7016-7020"]
    volumes:
      - certs:/state/certs
      - stretched-east:/state/stretched-east
      - stretched-west:/state/stretched-west
      - stretched-north:/state/stretched-north
      - east:/state/east
      - west:/state/west
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/127.0.0.1/7000"]
      interval: 3s
      start_period: 5m

  # One cluster with a voter in each region.
  stretched-east:
    <<: *node
    environment: [NODE=stretched-east]
    networks: [east]
    volumes: ["stretched-east:/state/stretched-east"]

  stretched-west:
    <<: *node
    environment: [NODE=stretched-west]
    networks: [west]
    volumes: ["stretched-west:/state/stretched-west"]

  stretched-north:
    <<: *node
    environment: [NODE=stretched-north]
    networks: [north]
    volumes: ["stretched-north:/state/stretched-north"]

  # Two independent clusters, which the scenario links.
  east:
    <<: *node
    environment: [NODE=east]
    networks: [east]
    volumes: ["east:/state/east"]

  west:
    <<: *node
    environment: [NODE=west]
    networks: [west]
    volumes: ["west:/state/west"]

  scenario:
    <<: *program
    command: [dotnet, MultiRegion.dll, scenario]
    networks: [east, west, north]
    volumes: ["certs:/state/certs:ro"]
    depends_on:
      stretched-east: { condition: service_healthy }
      stretched-west: { condition: service_healthy }
      stretched-north: { condition: service_healthy }
      east: { condition: service_healthy }
      west: { condition: service_healthy }

networks:
  east: { internal: true }
  west: { internal: true }
  north: { internal: true }
  browser:

volumes:
  certs:
  stretched-east:
  stretched-west:
  stretched-north:
  east:
  west:
