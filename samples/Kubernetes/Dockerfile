# The base image needs a shell, OpenSSL, and a C library at least as new as the SDK image's.
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0-aot
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/runtime-deps:11.0

FROM ${BASE_IMAGE} AS runtime
ENV PATH=/app:${PATH}
COPY samples/Kubernetes/replication-pod /usr/local/bin/
WORKDIR /app
USER 1654:1654
ENTRYPOINT ["replication-pod"]

# For a context whose app directory holds the native executable. It precedes the SDK stage because the classic builder
# runs all stages before its target.
FROM runtime AS prebuilt
COPY app .

FROM ${SDK_IMAGE} AS build
WORKDIR /source
COPY . .
RUN dotnet publish src/Replication.Cli -c Release -o /app --use-current-runtime -p:Native=true \
    && mv /app/replication.dbg /

FROM runtime
COPY --from=build /app .
