ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/aspnet:11.0

FROM ${SDK_IMAGE} AS build
WORKDIR /source
COPY . .
RUN dotnet publish samples/Federation -c Release -o /app -p:RunAnalyzers=false

FROM ${BASE_IMAGE}
WORKDIR /app
COPY --from=build /app .
CMD ["dotnet", "Federation.dll"]
