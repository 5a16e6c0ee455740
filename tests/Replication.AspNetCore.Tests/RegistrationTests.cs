using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Replication.AspNetCore.Tests;

public sealed class RegistrationTests : Applications
{
    [Theory]
    [InlineData("orders", false, 0)]
    [InlineData("orders, users, carts", false, 1)]
    [InlineData("orders, users", true, 0)]
    public async Task Several_stores_without_a_default_are_listed_at_the_start_without_a_warning(
        string stores, bool hasDefault, int notices)
    {
        using LoggedEvents log = new();
        IHost app = Build($"Endpoints={Address(1)}", (services, section) =>
        {
            ReplicationClientBuilder client = services.AddSingleton<ILoggerProvider>(log).AddReplicationClient(section);
            Array.ForEach(stores.Split(", "), name => client.AddKeyValueStore(name));
            if (hasDefault)
            {
                services.AddSingleton(provider => provider.GetRequiredKeyedService<IKeyValueStore>("orders"));
            }
        });

        await app.StartAsync();

        Assert.Equal(notices, log.With(4034).Length);
        Assert.DoesNotContain(log.Problems, problem => problem.Id == 4034);
        Assert.All(log.With(4034), text => Assert.Contains(stores, text, StringComparison.Ordinal));
        Assert.Equal(notices == 0, Record.Exception(() => Store(app)) is null);
        Assert.Equal(notices == 0, Record.Exception(app.Services.GetRequiredService<IKeyValueReader>) is null);
    }

    [Theory]
    [InlineData("orders")]
    [InlineData("orders/")]
    [InlineData("orders/notes/")]
    public void Collections_of_different_types_cannot_share_keys(string prefix)
    {
        JsonCollectionOptions overlapping = new() { AllowPrefixOverlap = true };
        IServiceCollection services = new ServiceCollection().AddJsonCollection<int>("shop", "orders/", overlapping)
            .AddJsonCollection<int>("shop", "orders/eu/").AddJsonCollection<bool>("other", prefix, overlapping);

        Assert.Throws<ArgumentException>(
            nameof(prefix), () => services.AddJsonCollection<string>("shop", prefix, overlapping));
        using ServiceProvider provider = services.BuildServiceProvider();
        Assert.Contains("JsonCollection<Int32>", Record.Exception(provider.GetService<JsonCollection<int>>)?.Message);
    }

    [Fact]
    public void A_variable_with_the_name_of_the_section_is_ignored()
    {
        IHost node = Build(SettingsOf(2), (services, section) => services.AddReplicationNode(WithVariable(section)));
        IHost worker = Build(
            $"Endpoints={Address(1)}", (services, section) => services.AddReplicationClient(WithVariable(section)));

        Assert.Equal(2, node.Services.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value.NodeId);
        Assert.Equal(
            [Address(1)], worker.Services.GetRequiredService<IOptions<ReplicationClientOptions>>().Value.Endpoints);

        static IConfiguration WithVariable(IConfiguration section) => new ConfigurationBuilder()
            .AddInMemoryCollection(section.AsEnumerable()).AddInMemoryCollection([new("REPLICATION", "/usr/bin/tool")])
            .Build().GetSection("Replication");
    }
}
