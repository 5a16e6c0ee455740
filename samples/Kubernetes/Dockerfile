ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:10.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/aspnet:10.0

FROM ${BASE_IMAGE} AS runtime
ARG DOTNET_ROOT=/usr/share/dotnet
ENV PATH=${DOTNET_ROOT}:${PATH}
COPY samples/Kubernetes/replication-pod /usr/local/bin/
WORKDIR /app
USER 1654:1654
ENTRYPOINT ["replication-pod"]

# For a context whose app directory holds a built tool. It precedes the SDK stage because the classic builder runs all
# stages before its target.
FROM runtime AS prebuilt
COPY app .

# Self-contained, the tool and the framework are precompiled together. That takes minutes, and leaves a new node less
# to compile.
FROM ${SDK_IMAGE} AS build
WORKDIR /source
COPY . .
RUN dotnet publish src/Replication.Cli -c Release -o /app --use-current-runtime --self-contained -p:RunAnalyzers=false

FROM runtime
COPY --from=build /app .
