ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/aspnet:11.0

#if (hasPackages)
# compose.yaml replaces this stage with the folder of packages. By hand: docker build --build-context packages=FOLDER .
FROM scratch AS packages

#endif
FROM ${SDK_IMAGE} AS build
WORKDIR /source
COPY . .
#if (hasPackages)
COPY --from=packages / /packages
RUN dotnet nuget update source replication --source /packages --configfile nuget.config
#endif
RUN dotnet publish NewService.csproj -c Release -o /app
# The tool founds and operates the cluster. It has the version of the library.
RUN version=$(sed -n 's/.*"Replication.AspNetCore" Version="\([^"]*\)".*/\1/p' NewService.csproj) \
    && dotnet tool install Replication.Cli --version "$version" --tool-path /tool

FROM ${BASE_IMAGE}
ENV PATH=/tool:${PATH} ASPNETCORE_HTTP_PORTS=8080 Replication__DataDirectory=/data
# 1654 is the unprivileged user of the .NET images. A new volume takes the owner of this directory.
RUN install -d -o 1654 -g 1654 -m 700 /data
COPY --from=build /tool /tool
COPY --from=build /app /app
WORKDIR /app
USER 1654:1654
ENTRYPOINT ["dotnet", "NewService.dll"]
