name: federation

services:
  sample:
    build:
      context: ../..
      dockerfile: samples/Federation/Dockerfile
      args: [SDK_IMAGE, BASE_IMAGE]
    init: true
    environment:
      # The .NET image has no Kerberos library for Npgsql to load.
      FEDERATION_POSTGRESQL: Host=postgresql;Username=postgres;Password=sample;GSS Encryption Mode=Disable
      FEDERATION_REDIS: redis:6379
    depends_on:
      postgresql: { condition: service_healthy }
      redis: { condition: service_healthy }

  postgresql:
    image: postgres:18
    environment:
      POSTGRES_PASSWORD: sample
    healthcheck:
      # Over TCP, because the temporary server that initializes the database listens only on a Unix socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
      interval: 1s
      retries: 120

  redis:
    image: redis:8
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 1s
      retries: 120

networks:
  default: { internal: true }
