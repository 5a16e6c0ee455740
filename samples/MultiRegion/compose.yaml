name: multiregion

x-program: &program
  image: ${COMPOSE_PROJECT_NAME:-multiregion}-sample
  pull_policy: never
  init: true

x-region: &region
  <<: *program
  environment: [LOG_LEVEL]
  depends_on:
    wan: { condition: service_healthy }

services:
  # Carries all traffic between regions. Its first start also writes the certificates and the settings:
  # a separate service for that would end "up --exit-code-from" when it exits.
  wan:
    <<: *program
    pull_policy: build
    build:
      context: ../..
      dockerfile: samples/MultiRegion/Dockerfile
      args: [SDK_IMAGE, BASE_IMAGE]
    command: [dotnet, MultiRegion.dll, wan]
    networks: [east, west, north, browser]
    # It also relays HTTP to east, west and north.
    ports: ["127.0.0.1:${HTTP_PORTS-7016-7018}:7016-7018"]
    volumes:
      - operator:/state/operator
      - east:/state/east
      - west:/state/west
      - north:/state/north
    healthcheck:
      test: [CMD, bash, -c, ": < /dev/tcp/127.0.0.1/7000"]
      interval: 3s
      start_period: 5m

  # The order service. East is the primary at first.
  east:
    <<: *region
    command: [dotnet, MultiRegion.dll, region, east]
    networks: [east]
    volumes: ["east:/state/east"]

  west:
    <<: *region
    command: [dotnet, MultiRegion.dll, region, west]
    networks: [west]
    volumes: ["west:/state/west"]

  # The arbiter.
  north:
    <<: *region
    command: [dotnet, MultiRegion.dll, region, north]
    networks: [north]
    volumes: ["north:/state/north"]

  # The customers and the operator.
  scenario:
    <<: *program
    command: [dotnet, MultiRegion.dll, scenario]
    networks: [east, west, north]
    volumes: ["operator:/state/operator"]
    depends_on: [east, west, north]

networks:
  east: { internal: true }
  west: { internal: true }
  north: { internal: true }
  browser:

volumes:
  operator:
  east:
  west:
  north:
