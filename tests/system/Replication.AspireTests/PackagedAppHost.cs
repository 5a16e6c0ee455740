using Aspire.Hosting;
using Replication.SystemTests.Packages;

namespace Replication.AspireTests;

/// <summary>The README's app host and service, built outside the repository from packages alone.</summary>
public sealed class PackagedAppHost : IAsyncLifetime
{
    private readonly PackageFeed _feed = new("feed");

    public string Folder => _feed.At("my shop/Shop.AppHost");

    public string Assembly => $"{Folder}/bin/Debug/net11.0/Shop.AppHost.dll";

    public async ValueTask InitializeAsync()
    {
        await _feed.PackAsync(
            ["Replication.Raft", "Replication.Core", "Replication.Client", "Replication.Aspire.Hosting"]);
        string aspire = typeof(DistributedApplication).Assembly.GetName().Version!.ToString(3);
        Write(
            "Shop.AppHost", "AppHost.cs.txt", "Microsoft.NET.Sdk", "Replication.Aspire.Hosting",
            $"""<PackageReference Include="Aspire.Hosting.AppHost" Version="{aspire}" />""");
        Write("Api", "Api.cs.txt", "Microsoft.NET.Sdk.Web", "Replication.Client");
        File.WriteAllText(
            Path.Combine(Directory.CreateDirectory(_feed.At("my shop/Api/Properties")).FullName, "launchSettings.json"),
            """{ "profiles": { "http": { "commandName": "Project", "applicationUrl": "http://localhost:5000" } } }""");
        await _feed.DotnetAsync(Folder, "build");
        _feed.AssertCacheIsUntouched();
    }

    public ValueTask DisposeAsync()
    {
        _feed.Dispose();
        return ValueTask.CompletedTask;
    }

    private void Write(string name, string source, string sdk, string package, string items = "")
    {
        string folder = Directory.CreateDirectory(_feed.At($"my shop/{name}")).FullName;
        File.Copy($"{Tool.RepositoryRoot}/tests/system/Replication.AspireTests/{source}", $"{folder}/Program.cs");
        File.WriteAllText($"{folder}/{name}.csproj", $"""
            <Project Sdk="{sdk}">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <RestoreAdditionalProjectSources>{_feed.At("feed")}</RestoreAdditionalProjectSources>
              </PropertyGroup>
              <ItemGroup>
                <PackageReference Include="{package}" Version="{_feed.Version}" />
                {items}
              </ItemGroup>
            </Project>
            """);
    }
}
