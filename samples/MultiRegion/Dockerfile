ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/aspnet:11.0

FROM ${BASE_IMAGE} AS runtime
ARG DOTNET_ROOT=/usr/share/dotnet
ENV PATH=${DOTNET_ROOT}:${PATH}
WORKDIR /app

# For compose.prebuilt.yaml. It precedes the SDK stage because the classic builder runs all stages before its target.
FROM runtime AS prebuilt
COPY . .

FROM ${SDK_IMAGE} AS build
WORKDIR /source
COPY . .
RUN dotnet publish samples/MultiRegion -c Release -o /app -p:RunAnalyzers=false

FROM runtime
COPY --from=build /app .
